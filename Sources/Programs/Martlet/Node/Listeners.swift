import Configuration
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
        log: Log
    ) async throws -> [any Channel] {
        let clients = gate(log) { Descriptors.budget.clientConnections }
        // Health checks and metrics keep working when clients have used up their share.
        let monitoring = gate(log) { Descriptors.budget.httpConnections }
        var channels: [any Channel] = []
        for listener in configuration.listeners {
            let tls = try listener.tls.map(ServerTLS.context)
            let service = listener.service
            let channel = try await bootstrap(group) { channel in
                let gate = service == .http && !monitoring.isFull ? monitoring : clients
                try gate.admit(channel, on: service.rawValue)
                let encryption = try tls.map {
                    try gate.secure(channel, on: service.rawValue, with: $0)
                }
                let pipeline = channel.pipeline.syncOperations
                switch service {
                case .etcd:
                    guard let encryption, listener.identifiesUserByCertificate else {
                        return try pipeline.addHandler(EtcdConnection(shard.value.front))
                    }
                    try pipeline.addHandler(
                        EtcdConnection(shard.value.front) {
                            encryption.peerCertificate?.subjectName.first {
                                $0.type == .commonName
                            }?.value
                        }
                    )
                case .kafka:
                    let kafka = KafkaListener(
                        name: listener.name,
                        isEncrypted: tls != nil,
                        requiresPassword: listener.requiresPassword
                    )
                    try pipeline.addHandler(KafkaConnection(shard.value.kafka, listener: kafka))
                case .http:
                    try pipeline.addHandler(PlainHTTPConnection(shard.value.front))
                }
            }
            .bind(at: listener.address)
            if service == .kafka { channel.stopPacing(ifLoopback: channel.localAddress) }
            channels.append(channel)
        }
        return channels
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
    static func complaint(_ error: any Error, _ configuration: NodeConfiguration) -> CLIError {
        if let complaint = error as? CLIError { return complaint }
        guard let failure = error as? ListenFailure else {
            return CLIError(
                failure: "node \(configuration.name) cannot start",
                cause: "\(error)",
                fix: "martlet start --help"
            )
        }
        return CLIError(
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
