internal import MartletController
public import MartletGroups
public import MartletModel

/// One front's traffic counters on one shard, by partition or keyspace.
///
/// A lookup takes constant time, and only a group's first request allocates. Counters outlive a replica that
/// moves away, and are dropped when their topic or keyspace is deleted.
public struct TrafficTable: Sendable {
    /// In no particular order.
    public private(set) var groups: [GroupID] = []

    /// The counters of each of `groups`.
    public private(set) var counters: [GroupTraffic] = []

    private var index = GroupIndex()

    /// The metadata version at which the last sweep began, and the entries that it has yet to check.
    private var sweep: (version: UInt64, remaining: Int) = (0, 0)

    public init() {}

    public mutating func update(_ group: GroupID, _ body: (inout GroupTraffic) -> Void) {
        let position = index[group] ?? groups.count
        if position == groups.count {
            index[group] = position
            groups.append(group)
            counters.append(GroupTraffic())
        }
        body(&counters[position])
    }

    /// After a change of the metadata, checks a few entries per tick and drops those of deleted groups.
    public mutating func tick(_ shard: Shard) {
        if sweep.remaining == 0, sweep.version != shard.metadataVersion {
            sweep = (shard.metadataVersion, groups.count)
        }
        guard sweep.remaining > 0, let image = shard.metadata else { return }
        for _ in 0..<min(sweep.remaining, TelemetryLimits.trafficEntriesSweptPerTick) {
            sweep.remaining -= 1
            let group = groups[sweep.remaining]
            guard image.hasGiven(group), image.partition(of: group) == nil,
                image.keyspace(of: group) == nil
            else { continue }
            remove(at: sweep.remaining)
        }
    }

    /// Fills the gap with the last entry, which the sweep has passed.
    private mutating func remove(at position: Int) {
        groups.swapAt(position, groups.count - 1)
        counters.swapAt(position, counters.count - 1)
        index[groups[position]] = position
        index[groups.removeLast()] = nil
        counters.removeLast()
    }
}
