internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemEnvironment
internal import NIOCore

/// A node's limits on open connections, which follow from its file descriptors and its memory.
struct ConnectionGates: Sendable {
    let clients: ConnectionGate

    /// A separate limit, so that the HTTP port works when clients have used up theirs.
    private let monitoring: ConnectionGate

    init(_ configuration: NodeConfiguration, shardCount: Int, log: Log) {
        clients = Self.gate(log) { [fitting = configuration.connectionsInMemory] in
            min(Descriptors.budget.withShards(shardCount).clientConnections, fitting)
        }
        monitoring = Self.gate(log) { Descriptors.budget.httpConnections }
    }

    /// The gate that the next connection of a service counts against.
    func gate(for service: ListenerConfiguration.Service) -> ConnectionGate {
        service == .http && clients.isFull ? monitoring : clients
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
}

extension NodeConfiguration {
    /// A connection takes up to 30 KiB outside the pools, and 120 KiB with TLS.
    fileprivate var connectionsInMemory: Int {
        memory.limit.bytes / (listeners.contains { $0.tls != nil } ? 192 << 10 : 64 << 10)
    }

    /// What the tenants of one port may open; all ports draw on the same descriptors and memory.
    var portConnections: Int {
        min(Descriptors.budget.clientConnections / 2, connectionsInMemory / 3)
    }
}

extension ConnectionGate {
    /// Admits a connection, or counts its rejection on `shard` and throws.
    func admit(_ channel: any Channel, on listener: String, of shard: ShardRuntime) throws {
        do {
            try admit(channel, on: listener)
        } catch {
            shard.quotas.noteRejectedConnection(.files)
            throw error
        }
    }
}
