public import MartletController
internal import MartletModel
internal import MartletStorage

/// The tenants that have filled the queue of a shard's journal, or of its followers', and have to wait.
public struct JournalCongestion: Sendable, Equatable {
    /// The queue from which producers are paused.
    static let bytesMin = ReplicationLimits.gatheredBytesMax / 2

    /// What tenants divide; it stays below the queue at which proposals are rejected.
    private static let dividedBytes = ReplicationLimits.gatheredBytesMax / 4 * 3

    var queuedBytes = 0
    var held: [BudgetHolder: Int] = [:]

    /// The holders whose records lagging followers have yet to write.
    var awaitingFollowers: Set<BudgetHolder> = []

    /// Whether the holder has used up its share of the queue.
    public func pauses(_ holder: BudgetHolder) -> Bool {
        if awaitingFollowers.contains(holder) { return true }
        guard queuedBytes > 0 else { return false }
        guard case .tenant = holder else { return true }
        let held = held[holder] ?? 0
        return holder.available(limit: Self.dividedBytes, used: queuedBytes, held: held) <= 0
    }
}

/// Divides the queue of a shard's journal among tenants; it costs nothing until the journal is behind.
final class JournalBudget {
    /// The queue is counted again in each tick, and after it has changed by this much.
    private static let recountBytes = 1 << 20

    /// What this node's producers may queue, however much other leaders have sent.
    private static let localBytesMin = 8 << 20

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private var counted: (congestion: JournalCongestion, at: Tick)?
    private var flow: (holders: Set<BudgetHolder>, version: UInt64) = ([], 0)

    init(_ engine: ReplicationEngine, cluster: ClusterState) {
        self.engine = engine
        self.cluster = cluster
    }

    /// Nil unless some of this node's producers should be paused.
    var producerCongestion: JournalCongestion? {
        let local = engine.journal.localQueuedBytes > Self.localBytesMin ? congestion : nil
        guard !engine.flow.congestedGroups.isEmpty else { return local }
        if flow.version != engine.flow.version { flow = (laggingHolders, engine.flow.version) }
        var combined = local ?? JournalCongestion()
        combined.awaitingFollowers = flow.holders
        return combined
    }

    /// The holders that have at least half of an equal share of the followers' lag.
    private var laggingHolders: Set<BudgetHolder> {
        let image = cluster.image
        let lags = engine.flow.congestedGroups.map { (image.holder(of: $0.group), $0.byteCount) }
        let sums = Dictionary(lags, uniquingKeysWith: +)
        let least = lags.reduce(0) { $0 + $1.1 } / sums.count / 2
        return Set(lags.map(\.0).filter { sums[$0, default: 0] >= least })
    }

    /// Nil while the journal keeps up.
    var congestion: JournalCongestion? {
        let queued = engine.journal.queuedBytes
        guard queued > JournalCongestion.bytesMin else { return nil }
        if let counted, counted.at == engine.context.tick,
            abs(counted.congestion.queuedBytes - queued) < Self.recountBytes
        {
            return counted.congestion
        }
        let image = cluster.image
        var held: [BudgetHolder: Int] = [:]
        if image.tenancy.dividesBudgets {
            for (group, byteCount) in engine.journal.queuedBytesByGroup {
                held[image.holder(of: group), default: 0] += byteCount
            }
        }
        counted = (JournalCongestion(queuedBytes: queued, held: held), engine.context.tick)
        return counted?.congestion
    }
}
