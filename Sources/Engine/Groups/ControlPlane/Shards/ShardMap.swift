public import MartletModel

/// Assigns a node's groups to its shards, by group ID.
///
/// The assignment of a group never changes, because its data is in its shard's journal. A node gains shards
/// by adding a range for groups that it has not seen yet. The function is part of the storage format.
public struct ShardMap: Sendable, Equatable {
    public struct Range: Sendable, Equatable {
        /// The range ends where the next one begins.
        public let firstGroup: GroupID
        public let shardCount: Int

        public init(firstGroup: GroupID, shardCount: Int) {
            self.firstGroup = firstGroup
            self.shardCount = shardCount
        }
    }

    public static let shardsMax = 64

    /// From this many shards on, the home shard gets no spread groups, which keeps the default keyspace
    /// out of bulk traffic's queue and sync.
    public static let shardsForDedicatedHome = 3

    public static let single = ShardMap(count: 1)

    public private(set) var ranges: [Range]

    /// False in a data directory whose format keeps the coordinators on the home shard.
    public var spreadsCoordinators = true

    public init(count: Int) {
        precondition((1...Self.shardsMax).contains(count), "invalid shard count \(count)")
        ranges = [Range(firstGroup: GroupID(0), shardCount: count)]
    }

    /// Nil unless the ranges start at group 0, and both their groups and their counts are in order.
    public init?(ranges: [Range]) {
        guard ranges.first?.firstGroup == GroupID(0),
            ranges.allSatisfy({ (1...Self.shardsMax).contains($0.shardCount) }),
            zip(ranges, ranges.dropFirst()).allSatisfy({
                $0.firstGroup <= $1.firstGroup && $0.shardCount < $1.shardCount
            })
        else { return nil }
        self.ranges = ranges
    }

    public var count: Int { ranges[ranges.count - 1].shardCount }

    public var shards: [ShardID] { (0..<count).map { ShardID($0) } }

    /// A map with more shards, for the groups from `firstGroup` on.
    public func growing(to count: Int, from firstGroup: GroupID) -> ShardMap {
        precondition(count > self.count && count <= Self.shardsMax, "invalid shard count \(count)")
        var map = self
        let first = max(firstGroup, ranges[ranges.count - 1].firstGroup)
        map.ranges.append(Range(firstGroup: first, shardCount: count))
        return map
    }

    /// The shard of a group, unless it is a coordinator that is not spread; see `ClusterState.owner(of:)`.
    public func shard(of group: GroupID) -> ShardID {
        guard group > .lastReserved, let range = ranges.last(where: { $0.firstGroup <= group })
        else { return .home }
        let first = range.shardCount >= Self.shardsForDedicatedHome ? 1 : 0
        let count = UInt64(range.shardCount - first)
        // Leaders are assigned round-robin too. The quotient keeps the groups that one node leads from all
        // falling on one shard when there are as many shards as nodes.
        return ShardID(first + Int((group.number % count + group.number / count % count) % count))
    }
}
