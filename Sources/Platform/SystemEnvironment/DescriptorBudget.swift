/// Divides a node's open file limit, so that connections cannot take the descriptors that storage needs.
public struct DescriptorBudget: Sendable {
    /// The node's share of the open file limit.
    public let limit: Int
    private var shardCount = 1

    /// Journal files, incoming snapshots, reads, listeners, DNS lookups and outgoing peer connections.
    private static let fixedReserve = 128

    /// Each further shard's event loop, journal files and incoming snapshots.
    private static let reservePerShard = 32

    /// A node with a very low limit still serves this many clients.
    private static let clientConnectionsMin = 8

    init(limit: Int) { self.limit = limit }

    /// Returns the budget of a node with `count` shards.
    public func withShards(_ count: Int) -> DescriptorBudget {
        var budget = self
        budget.shardCount = count
        return budget
    }

    /// Each shard's active segments that stay open between flushes.
    public var openSegments: Int { max(1, share(16, atMost: 4_096) / shardCount) }

    /// Segments that are being sent to consumers; further fetches copy their records.
    var sharedFiles: Int { share(32, atMost: SystemLimits.sharedFilesMax) }

    /// Partitions that one shard saves together, each with two open files.
    public var concurrentSaves: Int { share(32 * shardCount, atMost: 128) }

    /// Connections accepted on the peer port.
    public var peerConnections: Int { max(16, share(32, atMost: 4_096)) }

    /// Connections reserved for the HTTP port, which it uses once the client connections are used up.
    public var httpConnections: Int { share(32, atMost: 64) }

    /// Connections on the etcd and Kafka ports together.
    public var clientConnections: Int {
        let storage = sharedFiles + shardCount * (openSegments + 2 * concurrentSaves)
        let fixed = Self.fixedReserve + (shardCount - 1) * Self.reservePerShard
        let reserved = fixed + storage + peerConnections + httpConnections
        return max(Self.clientConnectionsMin, limit - reserved)
    }

    private func share(_ divisor: Int, atMost maximum: Int) -> Int {
        min(maximum, max(1, limit / divisor))
    }
}
