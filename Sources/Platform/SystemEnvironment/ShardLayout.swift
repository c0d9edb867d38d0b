public import MartletModel

/// The history of a data directory's shard count, which determines where each group is stored.
///
/// Growing appends a range, so existing groups never move.
public struct ShardLayout: Sendable, Equatable {
    /// The groups from `firstGroup` up to the next range are spread over the first `shardCount` shards.
    public struct Range: Sendable, Equatable {
        public let firstGroup: GroupID
        public let shardCount: Int
    }

    /// The most shards of a data directory.
    public static let shardCountMax = 32

    /// Never empty; the first range starts at group 0, and both fields increase strictly.
    public private(set) var ranges: [Range]

    /// Whether the ranges apply to the coordinators too; if not, those are stored on the home shard.
    public internal(set) var spreadsCoordinators = true

    /// The layout of a new directory.
    public init(shardCount: Int) {
        precondition((1...Self.shardCountMax).contains(shardCount), "invalid shard count")
        ranges = [Range(firstGroup: GroupID(0), shardCount: shardCount)]
    }

    public var shardCount: Int { ranges[ranges.count - 1].shardCount }

    /// Returns a layout that spreads the groups above `lastGroup` over `shardCount` shards.
    ///
    /// `lastGroup` must be at least the highest group that has data in the directory.
    public func growing(to shardCount: Int, after lastGroup: GroupID) -> ShardLayout {
        precondition(
            (self.shardCount + 1...Self.shardCountMax).contains(shardCount),
            "not a growth"
        )
        var grown = self
        // A range without any stored group is replaced.
        grown.ranges.removeAll { $0.firstGroup > lastGroup }
        grown.ranges.append(Range(firstGroup: lastGroup.next, shardCount: shardCount))
        return grown
    }

    /// The form in `node.json`, such as `0:1,1031:4`.
    var text: String { ranges.map { "\($0.firstGroup):\($0.shardCount)" }.joined(separator: ",") }

    /// Returns nil unless `text` describes a valid layout.
    init?(_ text: String) {
        ranges = []
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            let parts = item.split(separator: ":", omittingEmptySubsequences: false)
            guard parts.count == 2, let first = UInt64(parts[0]), let count = Int(parts[1]),
                count <= Self.shardCountMax, count > ranges.last?.shardCount ?? 0,
                ranges.last.map({ first > $0.firstGroup.number }) ?? (first == 0)
            else { return nil }
            ranges.append(Range(firstGroup: GroupID(first), shardCount: count))
        }
    }
}

/// The shard count that a node asks its data directory for.
public enum ShardRequest: Sendable, Equatable {
    /// A used directory keeps its shards, and a new one gets this many.
    case automatic(Int)

    /// A new directory gets this many, and one that has more is rejected.
    case exactly(Int)

    var shardCount: Int {
        switch self {
        case .automatic(let count), .exactly(let count): count
        }
    }
}
