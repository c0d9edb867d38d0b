public import MartletModel

/// The groups' rates in the latest intervals, and the moves that they have caused.
///
/// Only the control leader has one. Its successor starts with none, and so waits for a whole window.
public struct LoadHistory: Sendable, Equatable {
    /// The intervals of which the median counts, so that load must last for five to have an effect.
    public static let windowIntervals = 9

    /// The intervals for which a group that has moved for load does not do so again.
    public static let cooldownIntervals = 15

    /// The number of intervals recorded.
    public private(set) var intervalCount = 0

    /// The leader of the default keyspace, which the metadata does not choose.
    public var defaultKeyspaceLeader: NodeID?

    /// By interval, the report of each shard in the cluster.
    private var window: [[[GroupRate]]] = []
    private var cooldownEnds: [GroupID: Int] = [:]
    private var backoff = ExchangeBackoff()

    public init() {}

    /// Whether the window is full, and most of its intervals had traffic.
    public var hasLoad: Bool {
        window.count == Self.windowIntervals
            && window.count { !$0.allSatisfy(\.isEmpty) } > Self.windowIntervals / 2
    }

    /// Ends an interval; a group's rate is its sum over `reports`.
    public mutating func record(_ reports: [[GroupRate]]) {
        intervalCount += 1
        window = window.suffix(Self.windowIntervals - 1) + [reports]
        backoff.observe(reports, at: intervalCount)
        cooldownEnds = cooldownEnds.filter { [intervalCount] in $0.value > intervalCount }
    }

    /// Starts the cooldown of the groups that move for load.
    public mutating func noteStarted(_ moves: [PlannedMove]) {
        var opening: ReplicaMove?
        for planned in moves where planned.reason == .leaderLoad || planned.reason == .replicaLoad {
            cooldownEnds[planned.move.group] = intervalCount + Self.cooldownIntervals
            let hot = opening ?? planned.move
            opening = planned.isPairedWithNext ? hot : nil
            if opening == nil {
                backoff.noteExchange(of: hot, for: planned.move.group, at: intervalCount)
            }
        }
    }

    func isCoolingDown(_ group: GroupID) -> Bool { cooldownEnds[group] != nil }

    func isBackingOff(_ node: NodeID) -> Bool { backoff.isPaused(node, at: intervalCount) }

    /// The intervals with at least half of the cluster's median traffic, which are most of them.
    ///
    /// Those from before a load began would use up the median's tolerance for lost reports and stalls.
    private var busyIntervals: [[[GroupRate]]] {
        let totals = window.map { $0.joined().reduce(0) { $0 + $1.total } }
        let threshold = totals.sorted()[totals.count / 2] / 2
        return zip(window, totals).filter { $1 >= threshold }.map(\.0)
    }

    /// The median rates that are not zero, sorted by group.
    public var sustainedRates: [GroupRate] {
        guard hasLoad else { return [] }
        let intervals = busyIntervals
        let idle = intervals.map { _ in (written: 0, fetched: 0) }
        var seriesByGroup: [GroupID: [(written: Int, fetched: Int)]] = [:]
        for (interval, shards) in intervals.enumerated() {
            for rate in shards.joined() {
                seriesByGroup[rate.group, default: idle][interval].written += rate.written
                seriesByGroup[rate.group, default: idle][interval].fetched += rate.fetched
            }
        }
        return seriesByGroup.sorted { $0.key < $1.key }.compactMap { group, series in
            let rate = GroupRate(
                group,
                written: series.map(\.written).sorted()[series.count / 2],
                fetched: series.map(\.fetched).sorted()[series.count / 2]
            )
            return rate.total > 0 ? rate : nil
        }
    }

    /// The partitions that would overload any node that leads them, hottest first.
    public func immovablePartitions(in image: MetadataImage, down: [NodeID]) -> [GroupRate] {
        let (sustained, topology) = (sustainedRates, Topology(image, down: down))
        guard topology.nodes.count(where: { $0.isAvailable && $0.servesKafka }) > 1 else {
            return []
        }
        let limit = NodeLoads(sustained, defaultKeyspaceLeader, image, topology).limit
        return sustained.filter { rate in
            guard let (topic, index) = image.partition(of: rate.group) else { return false }
            let count = topic.partitions[index].replicas.count
            return rate.load(isLeader: true, replicas: count) > limit
        }.sorted { $0.total > $1.total }
    }
}
