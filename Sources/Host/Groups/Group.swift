internal import Bytes
internal import Controller
internal import Keyspace
internal import Model
internal import RaftCore

/// One group's replica on this node: its Raft, its state machine, and who waits for what.
final class Group {
    let id: GroupID
    let machine: GroupMachine
    var raft: Raft
    var proposals: ProposalTracker
    var reads: ReadQueue

    /// Commands that wait for a leader to be known, or to be handed over to.
    var heldBack = HeldBackCommands()

    /// Before this tick, or a change of leader, what is held back stays: the leader that is known
    /// hands over, and would only return it.
    var heldBackUntil = Tick.zero

    /// Who waits for another node to lead.
    var transfer: PendingTransfer?

    /// The highest sequence taken from each node in `forwardsTerm`, so that a replayed forward is
    /// not proposed again.
    var forwards: [ForwardMark] = []

    /// The term that this replica led last; nil if none since the start.
    var forwardsTerm: Term?

    /// The highest term of which an entry was applied since the start.
    var appliedTerm = Term.zero

    var time: GroupTimeKeeper
    var snapshots = GroupSnapshots()
    var leases = LeaseWatch()
    var membership = GroupMembership()

    var placement = GroupPlacement()
    var followerLag = FollowerLag()

    /// Acknowledgements that wait for more replicas than a majority, oldest first.
    var replicationWaits: [ReplicationWait] = []

    /// What it must have on its disk before this node offers it the lead.
    var successorsIndex = LogIndex.zero
    var quota = QuotaWatch()
    var history = HistoryMarks()

    /// What was last told as a fact.
    var observed: ObservedLeadership

    /// Whether the journal knows this replica as damaged.
    var isMarkedDamaged = false

    /// Whether it is repaired only because the group is moving here, which is nothing to worry anybody.
    var isArriving = false

    /// For how many ticks it has been damaged and without a leader who could repair it.
    var ticksWithoutRepair = 0

    /// Whether it waits for its part in the turn.
    var isTouched = false

    /// Whether time passes for it.
    var isAwake = false

    /// Whether it only stands where a group was that is no more.
    var isVacant: Bool { id == Self.vacantID }

    private static let vacantID = GroupID(0)

    /// Takes part in nothing: it seems to have been touched already, and never has its turn.
    static var vacant: Group {
        let seed = GroupSeed(
            id: vacantID,
            source: .control(MetadataImage()),
            configuration: .unknown
        )
        let group = Group(
            RecoveredReplica(new: seed),
            on: NodeID(0),
            boots: 0,
            settings: ShardSettings(),
            seed: 0
        )
        group.isTouched = true
        group.isAwake = true
        return group
    }

    struct ForwardMark {
        var origin: NodeID
        var sequence: UInt64
    }

    init(id: GroupID, machine: GroupMachine, raft: Raft, firstSequence: UInt64) {
        self.id = id
        self.machine = machine
        self.raft = raft
        proposals = ProposalTracker(firstSequence: firstSequence)
        reads = ReadQueue(firstNumber: firstSequence)
        time = GroupTimeKeeper()
        observed = ObservedLeadership(raft)
    }

    /// As its disk remembers it.
    convenience init(
        _ replica: RecoveredReplica,
        on node: NodeID,
        boots: UInt64,
        settings: ShardSettings,
        seed: UInt64
    ) {
        var restored = replica.restored
        if replica.isDamaged, restored.repair == nil { restored.repair = RepairID(ofStart: boots) }
        var raftSettings = settings.raft
        raftSettings.tellsCommitsAtOnce = replica.source.isAskedOfFollowers
        self.init(
            id: replica.id,
            machine: GroupMachine(replica.source),
            raft: Raft(
                replica: ReplicaID(node.number),
                restored: restored,
                settings: raftSettings,
                seed: seed &+ replica.id.number &* 0x9e37_79b9_7f4a_7c15
            ),
            firstSequence: boots << 40
        )
        #if MARTLET_MUTANTS
        if case .partition(let machine) = machine {
            machine.plant(settings.partitionMutant, settings.compactionMutant)
        }
        #endif
        snapshots.lastBytes = replica.snapshotBytes
        snapshots.savedIndex = restored.snapshot.index
        // What a snapshot covers is not applied again; its time goes on all the same.
        if let lastTime = replica.source.time { time.observe(lastTime, at: .zero) }
    }

    var isLeader: Bool { raft.isLeader }

    /// The node that leads, if this replica knows it.
    var leaderNode: NodeID? { raft.leader.map { NodeID($0.number) } }
}

/// Where the cluster wants a group.
struct GroupPlacement {
    /// The members that are to hold it; all if nil.
    var replicas: [NodeID]?

    /// The change that brings it to them, for as long as the cluster has not heard that it is there.
    var move: UInt64?

    /// The nodes that give up their replicas when that move is concluded.
    var leaving: [NodeID] = []

    /// Who is to lead it, if that is possible; nil if nobody is planned.
    var plannedLeader: NodeID?
}

/// Who led when people were last told.
struct ObservedLeadership: Equatable {
    var leader: ReplicaID?
    var term: Term
    var isLeader: Bool

    init(_ raft: Raft) {
        leader = raft.leader
        term = raft.term
        isLeader = raft.isLeader
    }
}

/// How far a group is with becoming what the cluster wants; all but the last for its leader.
struct GroupMembership {
    /// The version of the members that the group agrees with: nothing to do until that changes.
    var agreedVersion: UInt64?

    /// The term in which the members were asked for, and when.
    var askedTerm: Term?
    var askedAt = Tick.zero

    /// The term in which this node is sure to know the members.
    var knownTerm: Term?

    /// The term in which this leader, who is to leave, has tried to hand over.
    var handedOverTerm: Term?

    /// When this leader last wanted to say that the group has come to its replicas, by which change.
    var concludedAt: Tick?
    var concludedMove: UInt64?

    /// What was last told as a fact.
    var observed: GroupConfiguration?

    /// Where the log has it, if it is committed and the latest.
    var observedIndex: LogIndex?
}

/// What a group needs to know of its snapshots.
struct GroupSnapshots {
    /// Applied since the last snapshot; the bytes since a partition's last flush.
    var entriesSince = 0
    var bytesSince = 0

    /// What the last durable one covers; Raft's may be ahead, by a flush without a snapshot.
    var savedIndex = LogIndex.zero

    /// The shard's `appliedBytes` when the last was begun; nil if that has failed, or was of another start
    /// or a leader's.
    ///
    /// Only behind one that went well are segments and manifests known to agree.
    var savedAt: Int?

    /// Of the last snapshot's file; zero if there is none.
    var lastBytes = 0

    /// The snapshot that is being written.
    var saving: SnapshotMark?

    var isSaving: Bool { saving != nil }

    /// Whether that is a partition's flush without a snapshot.
    var isOnlyFlushing = false

    /// The journal waits for one, a follower, or a compaction.
    var isWanted = false

    /// The memory for records waits for a partition's flush, with a snapshot or without.
    var isFlushWanted = false

    /// After one that failed, none is taken for the memory's sake before.
    var retryAt = Tick.zero

    /// A snapshot that is durable and to be marked in the journal.
    var unmarked: SnapshotMark?

    /// Marked in the batch under way; the journal may then forget what it covers.
    var marking: SnapshotMark?

    /// Whether segments are on the disk that no snapshot names any more.
    var isSweepDue = false

    var outgoing: [OutgoingSnapshot] = []
    var incoming: IncomingSnapshot?
}

/// A snapshot on its way to a follower, one chunk at a time.
struct OutgoingSnapshot {
    enum Stage {
        /// A partition's waits for its turn, and is not said yet to be any one snapshot; becomes `reading`.
        case queued

        /// A chunk is read from the disk; becomes `sent`.
        case reading

        /// The next chunk, at this offset, waits until the throttle lets it go; becomes `reading`.
        case throttled(offset: UInt64)

        /// The follower is to say how far it is; becomes `reading` or `refused`, or ends.
        case sent

        /// The follower does not take it, or it cannot be read; tried again after a while.
        case refused
    }

    var stage = Stage.reading
    var target: ReplicaID
    var mark: SnapshotMark
    var term: Term
    var lastProgress: Tick

    /// A partition's, in the `SnapshotQueue`.
    var ticket: UInt64?

    /// How far the follower is.
    var received: UInt64 = 0

    /// Where the snapshot's file ends; a partition's segments come behind it, and outlive it.
    var fileEnd = UInt64.max
}

/// A snapshot that arrives.
struct IncomingSnapshot {
    var mark: SnapshotMark
    var leader: ReplicaID
    var term: Term
    var received: UInt64
    var lastProgress: Tick

    /// A chunk is on its way to the disk; until it is there no other is taken.
    var isWriting: Bool
}
