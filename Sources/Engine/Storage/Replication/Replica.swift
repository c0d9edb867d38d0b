public import MartletModel
public import MartletRaftCore

/// One Raft group's replica on this shard: its Raft state, its state machine and its pending requests.
public final class Replica {
    public let id: GroupID
    public let machine: any ReplicatedStateMachine

    /// The replica's handle in its table.
    ///
    /// Slots increase in the order of opening and are never reused. They are not array indexes.
    public let slot: Int

    /// A caller that gives Raft work to do must then touch the replica.
    public var raft: Raft

    public var placement = GroupPlacement()

    /// Whether the group has moved away.
    ///
    /// The replica ignores peers until it is deleted or wanted again.
    public var isLeaving = false

    /// The condition of a partition's segments, which its service keeps current.
    public var recordCondition = RecordCondition.intact

    public internal(set) var snapshots = SnapshotState()

    /// The highest term of which an entry was applied since the replica was opened.
    public internal(set) var appliedTerm = Term.zero

    public internal(set) var isAwake = false
    public internal(set) var isClosed = false

    let traits: MachineTraits
    let bulkMachine: (any BulkStateMachine)?
    let sizingMachine: (any LogSizingStateMachine)?
    var isTouched = false
    var time = GroupTimeKeeper()
    var slept: SleptTime?
    var proposals: ProposalTracker
    var batching = BatchPolicy()
    var awaitsBatchDeadline = false

    /// Whether `FlowControl` keeps the leader from replicating new entries.
    var awaitsFollowers = false

    /// The reason for the latest transfer, and until when its successor may still campaign.
    var lastTransfer: (reason: StepDownReason, deadline: Tick)?
    var forwarding = ForwardingState()
    var reads: ReadQueue
    var catchUp = CatchUp()
    var transfer: PendingTransfer?
    var pacing = PacingState()
    var repair = RepairState()

    /// One for each `LogCut` that has this replica's state, or waits for it.
    var marks: [LogMark] = []

    /// Nil unless a traced command is in progress.
    var stageTimer: StageTimer?

    /// The commit index that the journal was last given, and whether `UnrecordedCommits` lists the replica.
    var recordedCommit: LogIndex
    var hasUnrecordedCommit = false

    /// The leadership and the configuration that were last reported.
    var reportedLeadership: Leadership
    var reportedConfiguration: (committed: GroupConfiguration?, index: LogIndex?) = (nil, nil)

    init(id: GroupID, slot: Int, machine: any ReplicatedStateMachine, raft: Raft, boots: UInt64) {
        self.id = id
        self.slot = slot
        self.machine = machine
        self.raft = raft
        traits = machine.traits
        bulkMachine = machine as? any BulkStateMachine
        sizingMachine = machine as? any LogSizingStateMachine
        proposals = ProposalTracker(firstSequence: boots << 40)
        reads = ReadQueue(firstNumber: boots << 40)
        reportedLeadership = Leadership(raft)
        recordedCommit = raft.commitIndex
    }

    public var isLeader: Bool { raft.isLeader }

    /// The node that leads the group, if this replica knows it.
    public var leaderNode: NodeID? { raft.leader.map { NodeID($0.number) } }

    public var hasKnownLeader: Bool { raft.leader != nil }

    /// Whether the replica's timers are stopped until the `ElectionPacer` gives it a turn.
    public var isAwaitingTurn: Bool { pacing.stage != .running }

    /// Whether clients may be answered from this replica; maintained only if it `isReadOnFollowers`.
    public var readiness: Readiness { catchUp.readiness }

    /// Whether a backup has yet to copy the state that it has marked.
    public var isMarked: Bool { !marks.isEmpty }

    /// The number of commands from this node that wait for their outcome.
    public var openProposalCount: Int { proposals.openCount }

    /// Whether the journal records this replica as damaged.
    public var isMarkedDamaged: Bool { repair.isMarked }

    /// Whether its log, snapshot or records are damaged and not repaired yet.
    public var needsRepair: Bool { raft.isDamaged && !isArriving || recordCondition != .intact }

    /// Whether it is being repaired only because the group is moving to this node.
    public var isArriving: Bool { repair.isArriving }

    /// Whether the replica has lost its snapshot and nothing else, and waits for a peer's.
    ///
    /// Its Raft state is a placeholder meanwhile, which takes no input.
    public var isRestoring: Bool { repair.restoration != nil }

    /// Whether a snapshot would cover more than the last one does.
    public var hasUnsavedEntries: Bool { raft.appliedIndex > snapshots.savedIndex }

    /// Whether a flush has compacted the log beyond the last snapshot, and no snapshot is in progress.
    public var owesSnapshot: Bool {
        snapshots.saving.map { $0.kind == .flush } ?? (raft.snapshot.index > snapshots.savedIndex)
    }

    /// The group time: exact on the leader, and behind by the replication delay on a follower.
    public func groupTime(at now: Instant) -> GroupTime {
        max(time.estimate(at: now), slept?.time ?? .zero)
    }

    /// The timestamp of a command that is proposed at `now`.
    public func timestamp(at now: Instant) -> GroupTime {
        let stamp = time.stamp(in: raft.term, at: now)
        // A new leader's time must not jump after its first timestamp, or that lease would end early.
        guard let slept, slept.time > stamp, isLeader, !slept.isSuperseded(in: raft) else {
            return stamp
        }
        return slept.time
    }

    /// Notes that the first entry of `term` is being applied.
    func beginApplying(_ term: Term, at now: Instant) {
        guard term > appliedTerm else { return }
        appliedTerm = term
        // The estimate includes the time without a leader, and a sleeping group logs no correction.
        if machine.keepsTimeAsleep { time.rewind(at: now) }
    }

    public var status: GroupStatus {
        GroupStatus(
            leader: leaderNode,
            isLeader: isLeader,
            term: raft.term,
            lastIndex: raft.lastIndex,
            lastTerm: raft.term(at: raft.lastIndex) ?? .zero,
            durableIndex: raft.durableIndex,
            commitIndex: raft.commitIndex,
            appliedIndex: raft.appliedIndex,
            isDamaged: raft.isDamaged
        )
    }

    /// Whether a request waits for the leader, so that the replica must notice a lost leader itself.
    var waitsForLeader: Bool {
        proposals.openCount > 0 || !reads.isIdle || !forwarding.queued.isEmpty
    }

    /// Whether nothing but Raft needs ticks.
    var isIdle: Bool {
        !waitsForLeader && transfer == nil && snapshots.isIdle && machine.isIdle(in: self)
            && (readiness != .catchingUp || isAwaitingTurn)
    }
}

/// The nodes that the cluster wants a group on.
public struct GroupPlacement: Sendable {
    /// The members that are to hold it, or nil for all members.
    public var replicas: [NodeID]?

    /// The number of the move that brings it to them, until the control group has concluded it.
    public var move: UInt64?

    /// The nodes that give up their replicas when that move is concluded.
    public var leaving: [NodeID]

    public var plannedLeader: NodeID?

    public init(
        replicas: [NodeID]? = nil,
        move: UInt64? = nil,
        leaving: [NodeID] = [],
        plannedLeader: NodeID? = nil
    ) {
        self.replicas = replicas
        self.move = move
        self.leaving = leaving
        self.plannedLeader = plannedLeader
    }
}

/// A replica's view of who leads its group.
public struct Leadership: Equatable {
    public let leader: ReplicaID?
    public let term: Term
    public let isLeader: Bool

    public init(_ raft: Raft) {
        leader = raft.leader
        term = raft.term
        isLeader = raft.isLeader
    }

    /// Whether this replica leads in a term in which it did not lead in `other`.
    public func leads(unlike other: Leadership) -> Bool {
        isLeader && (!other.isLeader || term != other.term)
    }
}

/// A summary of a replica's Raft state.
public struct GroupStatus: Sendable, Equatable {
    public var leader: NodeID?
    public var isLeader: Bool
    public var term: Term
    public var lastIndex: LogIndex
    public var lastTerm: Term

    /// The last index that this node has synced.
    public var durableIndex: LogIndex
    public var commitIndex: LogIndex
    public var appliedIndex: LogIndex

    /// Whether the replica is being repaired, during which it neither leads nor votes.
    public var isDamaged: Bool
}
