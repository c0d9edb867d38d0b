/// Divides a node's open file limit, so that connections cannot take the descriptors that storage needs.
public struct DescriptorBudget: Sendable {
    private let limit: Int

    /// Journal files, incoming snapshots, reads, listeners, DNS lookups and outgoing peer connections.
    private static let fixedReserve = 128

    /// A node with a very low limit still serves this many clients.
    private static let clientConnectionsMin = 8

    init(limit: Int) { self.limit = limit }

    /// Active segments that stay open between flushes.
    public var openSegments: Int { share(16, atMost: 4_096) }

    /// Segments that are being sent to consumers; further fetches copy their records.
    var sharedFiles: Int { share(32, atMost: Limits.sharedFilesMax) }

    /// Partitions that are saved together, each with two open files.
    public var concurrentSaves: Int { share(32, atMost: 128) }

    /// Connections accepted on the peer port.
    public var peerConnections: Int { max(16, share(32, atMost: 4_096)) }

    /// Connections reserved for the HTTP port; further ones count as client connections.
    public var httpConnections: Int { share(32, atMost: 64) }

    /// Connections on the etcd and Kafka ports together.
    public var clientConnections: Int {
        let storage = openSegments + sharedFiles + 2 * concurrentSaves
        let reserved = Self.fixedReserve + storage + peerConnections + httpConnections
        return max(Self.clientConnectionsMin, limit - reserved)
    }

    private func share(_ divisor: Int, atMost maximum: Int) -> Int {
        min(maximum, max(1, limit / divisor))
    }
}
