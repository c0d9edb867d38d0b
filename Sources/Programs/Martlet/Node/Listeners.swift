import EtcdFront
import KafkaFront
import NIOCore
import NIOPosix
import NIOSSL
import Transport

/// The ports that clients connect to.
enum Listeners {
    static func open(
        for configuration: NodeConfiguration,
        on group: MultiThreadedEventLoopGroup,
        shard: NIOLoopBound<ShardLoop>,
        tls: NIOSSLContext?
    ) async throws -> [any Channel] {
        let kafkaTLS = try configuration.kafkaTLSFiles.map(ServerTLS.context)
        let etcd = try await bootstrap(group) { channel in
            guard let tls else {
                return try channel.pipeline.syncOperations.addHandler(
                    EtcdConnection(shard.value.front)
                )
            }
            let encryption = NIOSSLServerHandler(context: tls)
            try channel.pipeline.syncOperations.addHandler(encryption)
            try channel.pipeline.syncOperations.addHandler(
                EtcdConnection(shard.value.front) {
                    encryption.peerCertificate?.subjectName.first { $0.type == .commonName }?.value
                }
            )
        }
        .bind(at: configuration.etcd)
        let http = try await bootstrap(group) { channel in
            try channel.pipeline.syncOperations.addHandler(PlainHTTPConnection(shard.value.front))
        }
        .bind(at: configuration.http)
        let kafka = try await bootstrap(group) { channel in
            if let kafkaTLS {
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLServerHandler(context: kafkaTLS)
                )
            }
            try channel.pipeline.syncOperations.addHandler(
                KafkaConnection(shard.value.kafka, isEncrypted: kafkaTLS != nil)
            )
        }
        .bind(at: configuration.kafka)
        kafka.stopPacing(ifLoopback: kafka.localAddress)
        return [etcd, http, kafka]
    }

    /// Bytes read from a client at once: a batch of 64 KiB, as many producers send it, with what stands
    /// around it.
    private static let readBytesMax = 128 << 10

    private static func bootstrap(
        _ group: MultiThreadedEventLoopGroup,
        _ prepare: @escaping @Sendable (any Channel) throws -> Void
    ) -> ServerBootstrap {
        .connections(on: group, readBytesMax: readBytesMax, prepare)
    }

    /// Why a node cannot listen, in three lines.
    static func complaint(_ error: any Error, _ configuration: NodeConfiguration) -> Complaint {
        if let complaint = error as? Complaint { return complaint }
        guard let failure = error as? ListenFailure else {
            return Complaint(
                failure: "node \(configuration.name) cannot start",
                cause: "\(error)",
                fix: "martlet start --help"
            )
        }
        return Complaint(
            failure: "cannot listen on \(failure.address)",
            cause: failure.reason,
            fix: "choose another address (--etcd, --kafka, --http, --peer), or see: ss -ltnp",
            kind: .addressInUse
        )
    }
}

struct ListenFailure: Error {
    var address: Address
    var reason: String
}

extension ServerBootstrap {
    fileprivate func bind(at address: Address) async throws -> any Channel {
        do {
            return try await bind(host: address.host, port: address.port).get()
        } catch {
            throw ListenFailure(address: address, reason: ConnectionFailure.sentence(of: error))
        }
    }
}
