internal import MartletModel
public import MartletRaftCore

/// A replica's progress in being repaired.
struct RepairState {
    /// Whether the journal records the replica as damaged.
    var isMarked = false

    /// Whether the replica is new on this node, so that its repair is not reported as damage.
    var isArriving = false

    var ticksWithoutLeader = 0

    /// Set while the replica waits for a peer's snapshot in place of its own.
    var restoration: SnapshotRestoration?
}

/// Keeps the journal's record of damaged replicas, while Raft fetches what they lost from the leader.
///
/// A replica is marked as damaged before the first fetched byte is written, and stays marked until the
/// last is durable. A node that restarts in between is therefore as damaged as before.
public final class ReplicaRepair {
    private let context: ReplicationContext
    private let journal: JournalWriter
    private var repairCount: UInt64 = 0

    init(_ context: ReplicationContext, journal: JournalWriter) {
        self.context = context
        self.journal = journal
    }

    /// Returns an ID above that of every earlier repair on this shard.
    public func makeRepairID() -> RepairID {
        repairCount += 1
        return RepairID(context.boots << 32 | repairCount)
    }

    /// The ID for replicas that recovery found damaged.
    var recoveryRepairID: RepairID { RepairID(context.boots << 32) }

    /// Records that a new replica is intact, in a journal that is damaged.
    ///
    /// The journal cannot know that its lost batches held nothing of the group, and the next recovery would
    /// treat the group as damaged.
    public func markIntact(_ replica: Replica) {
        precondition(!replica.raft.isDamaged, "group \(replica.id) is damaged")
        let nothing = JournalState(term: .zero, votedFor: 0, commitIndex: .zero)
        journal.add(JournalTruncation(group: replica.id, index: .zero, term: .zero), nothing)
        journal.add(DamageStatus(group: replica.id, isIntact: true))
    }

    /// Whether the replica is damaged and has found no leader to repair it.
    public func isHalted(_ replica: Replica) -> Bool {
        !replica.hasKnownLeader && replica.raft.isDamaged
            && replica.repair.ticksWithoutLeader >= ticksUntilHalted
    }

    /// The refusal for a request that found no leader.
    func refusalWithoutLeader(_ replica: Replica) -> Refusal {
        isHalted(replica) ? .groupDamaged : .noLeader
    }

    /// Records where the intact part of the log ends; new entries follow it.
    func begin(_ replica: Replica) {
        replica.repair.isMarked = true
        let raft = replica.raft
        let truncation = JournalTruncation(
            group: replica.id,
            index: raft.lastIndex,
            term: raft.term(at: raft.lastIndex) ?? raft.snapshot.term
        )
        // The stored term and vote may precede the damage, and could be lost with the next damage.
        let state = JournalState(
            term: raft.hardState.term,
            votedFor: raft.hardState.votedFor?.number ?? 0,
            commitIndex: raft.commitIndex
        )
        journal.add(truncation, state)
        if !replica.isArriving { context.report(.damaged(replica.id, raft.lastIndex)) }
    }

    /// Continues the intact log from a peer's snapshot, which the machine and the disk already have.
    func finishRestoration(of replica: Replica, at metadata: SnapshotMetadata) {
        guard let log = replica.repair.restoration.take()?.log else {
            preconditionFailure("group \(replica.id) has lost no snapshot")
        }
        replica.raft = replica.raft.restarted(from: log.continued(from: metadata))
        replica.recordedCommit = replica.raft.commitIndex
        replica.repair.isArriving = false
        journal.add(metadata, replacesLog: replica.raft.lastIndex == metadata.index, of: replica)
        context.cluster.didRepair(replica)
        context.counters.groupsRepaired += 1
        context.report(.snapshotRestored(replica.id, metadata.index))
    }

    /// Clears the mark once Raft has fetched and synced everything that was lost.
    func finishIfComplete(_ replica: Replica) {
        guard replica.repair.isMarked, !replica.raft.isDamaged else { return }
        replica.repair.isMarked = false
        context.cluster.didRepair(replica)
        journal.add(DamageStatus(group: replica.id, isIntact: true))
        guard !replica.isArriving else { return replica.repair.isArriving = false }
        context.counters.groupsRepaired += 1
        context.report(.repaired(replica.id, replica.raft.durableIndex))
    }

    func tick(_ replica: Replica) {
        guard replica.raft.isDamaged, !replica.isArriving, !replica.hasKnownLeader else {
            replica.repair.ticksWithoutLeader = 0
            return
        }
        replica.repair.ticksWithoutLeader += 1
        if replica.repair.ticksWithoutLeader == ticksUntilHalted {
            context.report(.halted(replica.id))
        }
    }

    private var ticksUntilHalted: Int {
        context.settings.raft.electionTicks * ReplicationLimits.electionsUntilHalted
    }
}
