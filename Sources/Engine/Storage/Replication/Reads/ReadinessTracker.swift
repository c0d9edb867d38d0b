internal import MartletModel
internal import MartletRaftCore

/// One replica's progress towards answering clients.
struct CatchUp {
    var readiness = Readiness.awaitingLeader

    /// The applied index at which the replica first caught up: zero if before this start, nil if never.
    var completeIndex: LogIndex?

    /// The ticks since the leader's last message, not counting those of a quiescent group.
    var silentTicks = 0

    /// When the replica began to catch up, and how often it has reached a read index since.
    var beganAt = Tick.zero
    var passCount = 0

    /// Whether the shard was paused, so that a leader too needs a read index.
    var mayBeDeposed = false

    /// The first read round of the current pass, and the index that such a round has returned.
    var firstRound: UInt64 = 0
    var target: (index: LogIndex, knownAt: Tick)?

    /// The commit index to write to the journal: zero until it stands for complete state.
    ///
    /// Raft needs no durable commit index, so a stored one above zero records that the replica was complete.
    func recordable(_ commitIndex: LogIndex) -> LogIndex {
        completeIndex.map { commitIndex >= $0 } == true ? commitIndex : .zero
    }
}

/// Maintains the `Readiness` of the replicas that clients read on followers: keyspaces and the metadata.
///
/// A follower has caught up once it has applied a read index that it asked for after it found its leader, and
/// a leader once it has applied an entry of its own term. The other groups apply the same two tests to every
/// request (`ReplicaFreshness`), and so need no state here.
public final class ReadinessTracker {
    /// Increases whenever a replica's readiness changes.
    public private(set) var changeCount: UInt64 = 0

    /// How often the shard has resumed after a pause as long as being cut off takes.
    public private(set) var pauseCount: UInt64 = 0

    private let context: ReplicationContext
    private let repair: ReplicaRepair
    private let pacer: ElectionPacer

    init(_ context: ReplicationContext, repair: ReplicaRepair, pacer: ElectionPacer) {
        self.context = context
        self.repair = repair
        self.pacer = pacer
    }

    /// Whether the replica is catching up and will not finish within moments.
    public func isFarBehind(_ replica: Replica) -> Bool {
        replica.readiness == .catchingUp && !replica.isAwaitingTurn
            && (replica.snapshots.isReceiving
                || context.tick > replica.catchUp.beganAt + electionTicks)
    }

    /// `storedCommit` is the commit index in the journal.
    func didOpen(_ replica: Replica, storedCommit: LogIndex) {
        // Earlier releases also stored the commit index of a replica that had yet to apply its own addition.
        let wasComplete =
            storedCommit > .zero && !replica.raft.isDamaged
            && replica.raft.committedConfiguration.replicas.contains(context.replicaID)
        if wasComplete || !replica.traits.isReadOnFollowers {
            replica.catchUp.completeIndex = .zero
        } else {
            replica.recordedCommit = .zero
        }
        if isNewAndAlone(replica) { didCatchUp(replica) }
    }

    /// Called after Raft has processed the message.
    func didReceive(_ message: Message, in replica: Replica) {
        guard message.source == replica.raft.leader, message.term == replica.raft.term else {
            return
        }
        switch message.body {
        case .append, .heartbeat: didHearLeader(replica)
        default: return
        }
    }

    /// The clock has advanced; a shard that has not run for long was cut off without noticing.
    func didPass(nanoseconds: UInt64) {
        let ticks = UInt64(electionTicks * ReplicationLimits.electionsUntilCutOff)
        guard nanoseconds > ticks * context.settings.tickNanoseconds else { return }
        pauseCount += 1
        for replica in context.replicas where replica.readiness == .current {
            beginCatchingUp(replica)
            replica.catchUp.mayBeDeposed = true
            if !pacer.postpone(replica) { context.replicas.touch(replica) }
        }
    }

    /// The leader is sending a snapshot, because its log no longer has what the replica lacks.
    func didFallBehind(_ replica: Replica) {
        replica.catchUp.silentTicks = 0
        beginCatchingUp(replica)
    }

    /// Whether the replica must ask for a read index although no client waits for one.
    func needsRound(_ replica: Replica) -> Bool {
        replica.readiness == .catchingUp && replica.catchUp.target == nil && !surelyLeads(replica)
            && replica.reads.roundCount == 0 && !replica.isAwaitingTurn
    }

    /// A round counts even if it was given up: its reply may have queued behind the entries to catch up with.
    func didConfirm(round: UInt64, at index: LogIndex, in replica: Replica) {
        guard replica.readiness == .catchingUp, replica.catchUp.target == nil,
            round >= replica.catchUp.firstRound, round < replica.reads.nextNumber
        else { return }
        replica.catchUp.target = (index, context.tick)
    }

    /// Called after each step.
    func update(_ replica: Replica) {
        if replica.isLeader { didHearLeader(replica) }
        guard replica.readiness == .catchingUp else { return }
        if surelyLeads(replica) {
            if replica.appliedTerm == replica.raft.term { didCatchUp(replica) }
            return
        }
        guard let target = replica.catchUp.target, replica.raft.appliedIndex >= target.index else {
            return
        }
        replica.catchUp.passCount += 1
        // After a long pass the index is old. The passes are limited, or a busy group could outrun them.
        guard context.tick > target.knownAt + electionTicks,
            replica.catchUp.passCount < ReplicationLimits.catchUpPassesMax
        else { return didCatchUp(replica) }
        beginPass(replica)
        context.replicas.touch(replica)
    }

    func tick(_ replica: Replica) {
        guard replica.traits.isReadOnFollowers, !replica.isLeader, !replica.raft.isQuiescent,
            !replica.isAwaitingTurn
        else {
            return
        }
        replica.catchUp.silentTicks += 1
        let elections = replica.catchUp.silentTicks / electionTicks
        guard elections >= ReplicationLimits.electionsUntilCutOff else { return }
        if !replica.readiness.mayAnswer {
            let isWaiting =
                elections < ReplicationLimits.electionsUntilCutOffFromMajority
                && replica.readiness.isPending && expectsLeader(replica)
            guard !isWaiting, !replica.raft.hasBacklog else { return }
        }
        let fallback: Readiness = repair.isHalted(replica) ? .halted : .incomplete
        set(replica.catchUp.completeIndex != nil ? .cutOff : fallback, in: replica)
    }

    func didCatchUp(_ replica: Replica) {
        replica.catchUp.completeIndex = replica.catchUp.completeIndex ?? replica.raft.appliedIndex
        set(.current, in: replica)
    }

    private func didHearLeader(_ replica: Replica) {
        replica.catchUp.silentTicks = 0
        if replica.readiness != .current { beginCatchingUp(replica) }
    }

    /// A created keyspace has committed nothing while the log of its only voter is empty.
    private func isNewAndAlone(_ replica: Replica) -> Bool {
        let voters = replica.raft.configuration.voters
        return replica.traits.isReadOnFollowers && replica.id != .control
            && replica.id != .defaultKeyspace && !replica.raft.isDamaged
            && !replica.repair.isArriving && replica.raft.lastIndex == .zero
            && voters.count == 1 && voters.contains(context.replicaID)
    }

    /// A leader has all committed entries.
    private func surelyLeads(_ replica: Replica) -> Bool {
        replica.isLeader && !replica.catchUp.mayBeDeposed
    }

    private var electionTicks: Int { context.settings.raft.electionTicks }

    /// Whether enough voters are up to elect a leader.
    private func expectsLeader(_ replica: Replica) -> Bool {
        let voters = replica.raft.configuration.voters
        let liveCount = voters.count {
            $0 == context.replicaID || !context.cluster.isSilent(NodeID($0.number))
        }
        return !replica.raft.isDamaged && liveCount > voters.count / 2
    }

    private func beginCatchingUp(_ replica: Replica) {
        guard replica.traits.isReadOnFollowers, replica.readiness != .catchingUp else { return }
        replica.catchUp.beganAt = context.tick
        replica.catchUp.passCount = 0
        replica.catchUp.mayBeDeposed = false
        beginPass(replica)
        set(.catchingUp, in: replica)
    }

    private func beginPass(_ replica: Replica) {
        replica.catchUp.firstRound = replica.reads.nextNumber
        replica.catchUp.target = nil
    }

    private func set(_ readiness: Readiness, in replica: Replica) {
        guard readiness != replica.readiness else { return }
        replica.catchUp.readiness = readiness
        changeCount += 1
    }
}
