import EtcdFront
import KafkaFront
import NIOCore
import NIOPosix
import NIOSSL
import SystemEnvironment
import Telemetry
import Transport

/// The ports that clients connect to.
enum Listeners {
    static func open(
        for configuration: NodeConfiguration,
        on group: MultiThreadedEventLoopGroup,
        shard: NIOLoopBound<ShardLoop>,
        tls: NIOSSLContext?,
        log: Log
    ) async throws -> [any Channel] {
        let kafkaTLS = try configuration.kafkaTLSFiles.map(ServerTLS.context)
        let clients = gate(log) { Descriptors.budget.clientConnections }
        // Health checks and metrics keep working when clients have used up their share.
        let monitoring = gate(log) { Descriptors.budget.httpConnections }
        let etcd = try await bootstrap(group) { channel in
            try clients.admit(channel, on: "etcd")
            guard let tls else {
                return try channel.pipeline.syncOperations.addHandler(
                    EtcdConnection(shard.value.front)
                )
            }
            let encryption = try clients.secure(channel, on: "etcd", with: tls)
            try channel.pipeline.syncOperations.addHandler(
                EtcdConnection(shard.value.front) {
                    encryption.peerCertificate?.subjectName.first { $0.type == .commonName }?.value
                }
            )
        }
        .bind(at: configuration.etcd)
        let http = try await bootstrap(group) { channel in
            try (monitoring.isFull ? clients : monitoring).admit(channel, on: "http")
            try channel.pipeline.syncOperations.addHandler(PlainHTTPConnection(shard.value.front))
        }
        .bind(at: configuration.http)
        let kafka = try await bootstrap(group) { channel in
            try clients.admit(channel, on: "kafka")
            if let kafkaTLS { try clients.secure(channel, on: "kafka", with: kafkaTLS) }
            try channel.pipeline.syncOperations.addHandler(
                KafkaConnection(shard.value.kafka, isEncrypted: kafkaTLS != nil)
            )
        }
        .bind(at: configuration.kafka)
        kafka.stopPacing(ifLoopback: kafka.localAddress)
        return [etcd, http, kafka]
    }

    private static func gate(_ log: Log, limit: @escaping @Sendable () -> Int) -> ConnectionGate {
        ConnectionGate(limit: limit) { rejection in
            let fields: [LogRecord.Field] = [
                .text("listener", rejection.listener),
                .text("client", rejection.source?.ipAddress ?? "unknown"),
                .text("reason", rejection.reason),
            ]
            log.tell(LogRecord(.warn, "rejected a connection", fields))
        }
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
