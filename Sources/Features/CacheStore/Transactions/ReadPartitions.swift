public import MartletController

/// The partitions whose volatile keys a unit has read, each with its tenure at the time.
///
/// A long script can itself cost a node its partitions. If it were then executed again, it would succeed
/// without the keys that it had found: an invalidation would see an empty index, and leave its entries.
public struct ReadPartitions: Sendable {
    private var tenures: [Int: CacheOwnership.Tenure] = [:]

    public init() {}

    /// Whether any of the partitions has been dropped since it was read.
    public func areLost(in ownership: CacheOwnership) -> Bool {
        tenures.contains { ownership.owners.dropFirst($0.key).first != $0.value }
    }

    /// Adds the partitions of another attempt; the earlier tenure counts.
    public mutating func add(_ later: ReadPartitions) {
        tenures.merge(later.tenures) { earlier, _ in earlier }
    }

    mutating func add(_ reads: [Operation], in context: any CoordinatorContext) {
        let owners = context.ownership.owners
        for read in reads where tenures[read.partition] == nil {
            guard read.key.flatMap({ context.site(of: $0).prefix }) == nil else { continue }
            tenures[read.partition] = owners[read.partition]
        }
    }
}
