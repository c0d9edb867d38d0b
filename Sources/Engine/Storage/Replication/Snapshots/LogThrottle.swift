internal import DequeModule
internal import MartletModel
internal import MartletRaftCore
internal import Synchronization

/// The sum of `SnapshotState.heldLogBytes` over the replicas of a node, whose shards share this object.
public final class HeldLogs: Sendable {
    private let bytes = Atomic(0)

    public init() {}

    public var byteCount: Int { bytes.load(ordering: .relaxed) }

    fileprivate func add(_ change: Int) { bytes.add(change, ordering: .relaxed) }
}

/// Applies back-pressure to logs that snapshots do not free, because they fail, hang or wait for a transfer.
///
/// A log may hold as much as all logs leave free of twice `heldLogBytesMax`, so that one stalled group leaves
/// room for the others. Beyond that, writes stay out of it. A follower has no say in what its leader admits,
/// so it drops appends instead, but only at one and a half times as much. Deletions and other exempt
/// commands stay out at twice as much.
public final class LogThrottle {
    /// The growth of a log after which it is counted again.
    private static let stepBytes = 4 << 10

    public private(set) var held = HeldLogs()
    private let context: ReplicationContext

    /// The groups whose snapshots have failed, each once, in the order of their next attempts.
    private var failedQueue: Deque<GroupID> = []
    private var failedGroups: Set<GroupID> = []

    init(_ context: ReplicationContext) { self.context = context }

    /// Counts this shard's logs together with the node's others; call it before the first step.
    public func share(_ held: HeldLogs) { self.held = held }

    /// Whether some log may have outgrown its share.
    public var isExceeded: Bool { held.byteCount > context.settings.heldLogBytesMax }

    /// Whether the replica drops appends, so that it cannot stand in for another.
    public func isStalled(_ replica: Replica) -> Bool { exceedsShare(replica, ofLimits: 3) }

    /// Whether the replica's own snapshots keep it from admitting writes, so that another should lead.
    func preventsLeading(_ replica: Replica) -> Bool {
        exceedsShare(replica, ofLimits: 2) && replica.snapshots.isFailing(at: context.tick)
    }

    /// Returns false for a command that must wait for a snapshot.
    func admits(_ payload: ByteSlice, to replica: Replica) -> Bool {
        guard exceedsShare(replica, ofLimits: 2),
            exceedsShare(replica, ofLimits: 4) || replica.machine.mayThrottle(payload)
        else { return true }
        requestSnapshot(of: replica)
        return false
    }

    /// Returns false for an append that a follower must drop; Raft sends it again.
    func accepts(_ append: AppendEntries, in replica: Replica) -> Bool {
        guard isStalled(replica), append.entries.contains(where: { $0.kind == .command })
        else { return true }
        requestSnapshot(of: replica)
        return false
    }

    /// Repeats one failed snapshot if the logs exceed their budget; an idle group would never do so itself.
    func tick() {
        guard held.byteCount > context.settings.heldLogBytesMax / 2, let id = failedQueue.popFirst()
        else { return }
        if let replica = context.replicas[id], replica.snapshots.hasFailed {
            failedQueue.append(id)
            requestSnapshot(of: replica)
        } else {
            failedGroups.remove(id)
        }
    }

    func recount(_ replica: Replica) {
        guard replica.bulkMachine == nil, !replica.isClosed else { return }
        if replica.snapshots.hasFailed, failedGroups.insert(replica.id).inserted {
            failedQueue.append(replica.id)
        }
        let bytes = replica.snapshots.unfreedLogBytes(at: context.tick)
        guard !(0..<Self.stepBytes).contains(bytes - replica.snapshots.countedLogBytes) else {
            return
        }
        replica.snapshots.countedLogBytes = bytes
        charge(max(0, LogBudget.excess(bytes, in: replica)), to: replica)
    }

    func forget(_ replica: Replica) { charge(0, to: replica) }

    private func charge(_ bytes: Int, to replica: Replica) {
        held.add(bytes - exchange(&replica.snapshots.heldLogBytes, with: bytes))
    }

    private func exceedsShare(_ replica: Replica, ofLimits count: Int) -> Bool {
        let own = replica.snapshots.heldLogBytes
        return own > 0 && (own + held.byteCount) / count > context.settings.heldLogBytesMax
    }

    private func requestSnapshot(of replica: Replica) {
        guard !replica.snapshots.isSaving, context.tick >= replica.snapshots.retryAt else { return }
        replica.snapshots.isSnapshotRequested = true
        context.replicas.touch(replica)
    }
}
