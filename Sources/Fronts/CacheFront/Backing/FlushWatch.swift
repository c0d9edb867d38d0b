public import MartletController
internal import MartletEnvironment

/// Finds the write-back prefixes whose oldest write is overdue, whatever keeps it from being flushed.
public struct FlushWatch: Sendable {
    public struct Stall: Sendable {
        public let tenant: TenantID
        public let keyspace: String
        public let keyCount: Int
    }

    /// How long a flush may take after its prefix's delay; it spans an election.
    private static let grace = Duration.seconds(8)

    private var oldest: [ObjectIdentifier: (sequence: UInt64, due: Runtime.Instant)] = [:]

    public init() {}

    /// Compares the node's buffers with those of the previous calls.
    public mutating func poll(_ node: CacheNode) async -> [Stall] {
        let previous = exchange(&oldest, with: [:])
        var stalls: [Stall] = []
        for backing in node.backings where backing.unflushedCount > 0 {
            let sequences = await backing.unflushedWrites().values.map(\.sequence)
            guard let first = sequences.min() else { continue }
            let (id, rule) = (ObjectIdentifier(backing), backing.rule)
            var due = Runtime.now + Self.grace + Duration.milliseconds(rule.delayMs ?? 0)
            if let known = previous[id], known.sequence == first { due = known.due }
            oldest[id] = (first, due)
            guard due < .now else { continue }
            stalls.append(
                Stall(tenant: backing.tenant, keyspace: rule.keyspace, keyCount: sequences.count)
            )
        }
        return stalls
    }
}
