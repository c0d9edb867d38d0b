internal import MartletKeyspace
internal import MartletRaftCore
internal import MartletReplication

/// Bounds the Raft logs of all keyspaces of a shard together.
///
/// A log keeps values in memory that a compaction has discarded. Each may take a quarter of what a
/// snapshot of its keyspace writes again; the rest comes from one budget.
struct LogTrimmer {
    /// The tail of a keyspace with files keeps evicted values in memory, and its transfers are incremental.
    private static let tailBytesWithFilesMax = 16 << 20

    private let budgetBytes: Int
    private var uncheckedBytes = 0

    init(budgetBytes: Int) { self.budgetBytes = budgetBytes }

    mutating func noteApplied(byteCount: Int) { uncheckedBytes += byteCount }

    /// Drops the entries before a new snapshot, except a few for followers that are slightly behind.
    func trimLog(of replica: Replica, _ keyspace: Keyspace, keyspaceCount: Int) {
        var share = budgetBytes / 4 / max(1, keyspaceCount)
        if keyspace.valueLayout != nil { share = min(share, Self.tailBytesWithFilesMax) }
        let residentBytes = keyspace.byteCount - keyspace.evictedByteCount
        replica.raft.compactLog(keeping: max(share, residentBytes / 16))
    }

    /// Requests snapshots of the keyspaces with the longest logs if the budget is exceeded.
    mutating func tick(_ engine: ReplicationEngine, _ machines: ReplicaStates<KeyspaceMachine>) {
        guard uncheckedBytes >= budgetBytes / 8 else { return }
        uncheckedBytes = 0
        let logs = engine.replicas.compactMap { replica -> (replica: Replica, excess: Int)? in
            guard let machine = machines[replica] else { return nil }
            let rewritten =
                machine.values.usesFiles ? replica.snapshots.lastBytes : machine.keyspace.byteCount
            let excess = replica.snapshots.bytesSince - rewritten / 4
            return excess > 0 ? (replica, excess) : nil
        }
        let total = logs.reduce(0) { $0 + $1.excess }
        guard total > budgetBytes else { return }
        for log in logs where log.excess >= total / logs.count / 2 {
            engine.snapshots.request(log.replica)
        }
    }
}
