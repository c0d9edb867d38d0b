internal import MartletRaftCore

/// A machine whose size changes so much that its last snapshot does not tell how long its log should be.
public protocol LogSizingStateMachine: AnyObject {
    /// The bytes that the next snapshot would write again, if the last one had `lastBytes`.
    func rewrittenBytes(afterSnapshotOf lastBytes: Int) -> Int

    /// The disk space that the next snapshot needs, including its new files.
    func nextSnapshotBytes(afterSnapshotOf lastBytes: Int) -> Int

    /// The bytes of entries to keep for lagging followers, if the budget offers `share`.
    func tailBytes(given share: Int) -> Int
}

/// Bounds the Raft logs of a shard's groups together; those of bulk machines count with their data instead.
///
/// Only a snapshot frees the entries after the last one. They may take a quarter of what it would write
/// again, and the rest comes from the budget. The entries before it, the *tail*, serve lagging followers.
/// The tails divide a further quarter of the budget by max-min fairness.
struct LogBudget {
    private let bytesMax: Int
    private let charge: PoolCharge

    /// The budget at the last check.
    private var limitBytes: Int

    /// The longest tail that fitted at the last check.
    private var tailShare: Int
    private var uncheckedBytes = 0

    init(bytesMax: Int, in pool: MemoryPool) {
        (self.bytesMax, limitBytes, tailShare) = (bytesMax, bytesMax, bytesMax / 4)
        charge = PoolCharge(to: pool)
    }

    mutating func noteApplied(_ memoryBytes: Int, in replica: Replica) {
        if replica.bulkMachine == nil { uncheckedBytes += memoryBytes }
    }

    mutating func didSave(_ replica: Replica) {
        guard replica.bulkMachine == nil else { return }
        trimTail(of: replica)
        uncheckedBytes += Self.tailBytes(of: replica)
    }

    /// Trims the tails, and returns the replicas that must take a snapshot.
    ///
    /// It visits every replica, so it returns nil until the logs have grown by an eighth of the budget, or that
    /// has shrunk by a quarter.
    mutating func enforce(on replicas: ReplicaTable) -> [Replica]? {
        let limit = charge.pool.limit(upTo: bytesMax, held: charge.byteCount)
        guard uncheckedBytes > limit / 8 || limit < limitBytes / 4 * 3 else { return nil }
        (uncheckedBytes, limitBytes) = (0, limit)
        let covered = replicas.filter { $0.bulkMachine == nil }
        tailShare = Self.fairShare(of: limitBytes / 4, among: covered.map(Self.tailBytes))
        for replica in covered where Self.tailBytes(of: replica) > tailShare {
            trimTail(of: replica)
        }
        let logs = covered.map {
            (replica: $0, excess: Self.excess($0.snapshots.unsavedLogBytes, in: $0))
        }
        .filter { $0.excess > 0 }
        let total = logs.reduce(0) { $0 + $1.excess }
        let longest = total > limitBytes ? logs.filter { $0.excess >= total / logs.count / 2 } : []
        charge.set(longest.reduce(total) { $0 - $1.excess })
        return longest.map(\.replica)
    }

    /// The highest cap under which `demands` sum to at most `limit`; `limit` if all of them fit.
    static func fairShare(of limit: Int, among demands: [Int]) -> Int {
        var (rest, count) = (limit, demands.count)
        for demand in demands.sorted() {
            guard demand <= rest / count else { return rest / count }
            (rest, count) = (rest - demand, count - 1)
        }
        return limit
    }

    private func trimTail(of replica: Replica) {
        let tailBytes = replica.sizingMachine?.tailBytes(given: tailShare)
        replica.raft.compactLog(keeping: tailBytes ?? tailShare)
    }

    /// An upper bound, which includes the entries that are being saved or are not applied yet.
    private static func tailBytes(of replica: Replica) -> Int {
        max(0, replica.logMemoryBytes - replica.snapshots.unsavedLogBytes)
    }

    /// What `bytes` of a replica's entries take of the budget; negative if they need none of it.
    static func excess(_ bytes: Int, in replica: Replica) -> Int {
        guard bytes > 0 else { return 0 }
        let last = replica.snapshots.lastBytes
        let rewritten = replica.sizingMachine?.rewrittenBytes(afterSnapshotOf: last) ?? last
        return bytes - rewritten / ReplicationLimits.snapshotStateShare
    }
}

extension Replica {
    /// The disk space that the next snapshot, or the one in progress, needs before it frees any.
    public var nextSnapshotBytes: Int {
        let last = snapshots.lastBytes
        if let sizingMachine { return sizingMachine.nextSnapshotBytes(afterSnapshotOf: last) }
        return last + uncoveredLogBytes
    }

    /// The memory of the applied entries that no durable snapshot covers.
    public var uncoveredLogBytes: Int {
        snapshots.unsavedLogBytes + (snapshots.isSaving ? snapshots.savingLog.bytes : 0)
    }

    /// The memory of the Raft log, with the overhead of its entries.
    public var logMemoryBytes: Int {
        let (entryCount, payloadBytes) = raft.logSize
        return payloadBytes + entryCount * ReplicationLimits.entryOverheadBytes
    }
}
