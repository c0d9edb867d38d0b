internal import MartletControlPlane
public import MartletController
internal import MartletModel
internal import MartletReplication

/// Who has filled a journal's queue, and therefore has to wait.
public struct JournalCongestion: Sendable, Equatable {
    /// The queue from which producers are paused.
    static let bytesMin = ReplicationLimits.gatheredBytesMax / 2

    /// What tenants divide; it stays below the queue at which proposals are rejected.
    private static let dividedBytes = ReplicationLimits.gatheredBytesMax / 4 * 3

    let queuedBytes: Int
    let held: [BudgetHolder: Int]

    /// Whether the holder has used up its share of the queue.
    public func pauses(_ holder: BudgetHolder) -> Bool {
        guard case .tenant = holder else { return true }
        let held = held[holder] ?? 0
        return holder.available(limit: Self.dividedBytes, used: queuedBytes, held: held) <= 0
    }
}

/// Divides the queue of a shard's journal among tenants; it costs nothing until the journal is behind.
final class JournalBudget {
    /// The queue is counted again in each tick, and after it has changed by this much.
    private static let recountBytes = 1 << 20

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private var counted: (congestion: JournalCongestion, at: Tick)?

    init(_ engine: ReplicationEngine, cluster: ClusterState) {
        self.engine = engine
        self.cluster = cluster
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
