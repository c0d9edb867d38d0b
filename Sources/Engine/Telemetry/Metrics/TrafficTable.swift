internal import MartletController
public import MartletGroups
public import MartletModel

/// One front's traffic counters on one shard, by partition or keyspace.
///
/// A lookup is a binary search, and only a group's first request allocates. Counters outlive a replica that
/// moves away, and are dropped when their topic or keyspace is deleted.
public struct TrafficTable: Sendable {
    /// Sorted.
    public private(set) var groups: [GroupID] = []

    /// The counters of each of `groups`.
    public private(set) var counters: [GroupTraffic] = []

    /// The metadata version at which the last sweep began, and the entries that it has yet to check.
    private var sweep: (version: UInt64, remaining: Int) = (0, 0)

    public init() {}

    public mutating func update(_ group: GroupID, _ body: (inout GroupTraffic) -> Void) {
        var (lower, upper) = (0, groups.count)
        while lower < upper {
            let middle = (lower + upper) / 2
            if groups[middle] < group { lower = middle + 1 } else { upper = middle }
        }
        if lower == groups.count || groups[lower] != group {
            groups.insert(group, at: lower)
            counters.insert(GroupTraffic(), at: lower)
            if lower < sweep.remaining { sweep.remaining += 1 }
        }
        body(&counters[lower])
    }

    /// After a change of the metadata, checks a few entries per tick and drops those of deleted groups.
    public mutating func tick(_ shard: Shard) {
        if sweep.remaining == 0, sweep.version != shard.metadataVersion {
            sweep = (shard.metadataVersion, groups.count)
        }
        guard sweep.remaining > 0, let image = shard.metadata else { return }
        for _ in 0..<min(sweep.remaining, Limits.trafficEntriesSweptPerTick) {
            sweep.remaining -= 1
            let group = groups[sweep.remaining]
            guard image.hasGiven(group), image.partition(of: group) == nil,
                image.keyspace(of: group) == nil
            else { continue }
            groups.remove(at: sweep.remaining)
            counters.remove(at: sweep.remaining)
        }
    }
}
