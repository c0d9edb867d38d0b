public import MartletModel
internal import MartletRaftCore

/// Bounds the elections and wake-ups that a shard with many groups has in progress (docs/design/raft.md).
///
/// A replica that waits for its turn gets no ticks. Any Raft message ends the wait, because its sender has
/// paced it. A turn begins when an earlier one ends, so the rate follows what the nodes can do. Pacing only
/// delays timers and starts pre-votes, and so cannot affect safety.
public final class ElectionPacer {
    private struct Turn {
        let replica: Replica
        let priority: ElectionPriority
        let deadline: Tick
    }

    private enum Limits {
        /// Election timeouts after which a turn ends, even if its group is busy or has no leader.
        static let electionsPerTurn = 2

        /// Election timeouts without a leader after which a replica waits again.
        ///
        /// It has reported by then that it is cut off or halted.
        static let electionsPerAttempt = 6

        /// Election timeouts without a campaign from any peer after which standby replicas are overdue.
        static let electionsUntilOverdue = 4

        /// The same for a standby replica that the peers pass over while they work on others.
        static let electionsOnStandbyMax = 120

        /// Election timeouts of unbroken silence after which sleeping groups no longer count on a peer.
        ///
        /// That is just before the peer is reported as down.
        static let electionsUntilAbsent = 4

        /// The ticks that other nodes are given to notice a silence, before which they ignore pre-votes.
        static let ticksToAgreeOnSilence = 3

        /// Keeps a shard's reconnections going in a large cluster.
        static let reconnectionSharesMax = 8

        /// The replicas that one tick may move between priorities.
        static let examinedPerTickMax = 4_096
    }

    /// Called when a client needs a replica that has waited, so that the group's other nodes can be told.
    public var onRequest: (GroupID) -> Void = { _ in }

    private let context: ReplicationContext
    private let peers: PeerMessenger
    private var queue: ElectionQueue
    private var candidates: CandidateChoice

    /// Clients have a window of their own, so that they never wait for a background turn to end.
    private var requestedTurns: [Turn] = []
    private var backgroundTurns: [Turn] = []
    private var backgroundResumesAt = Tick.zero
    private var backgroundRate = ElectionRate()

    /// When a peer last ended a standby replica's wait, and since when the first one has been first.
    private var peerProgressAt = Tick.zero
    private var firstStandby: (group: GroupID, since: Tick)?

    /// The silent peers, and from when they count as absent.
    private var absences: [(node: NodeID, from: Tick)] = []

    /// The number of turns of each kind, which shrinks while the shard's ticks are late.
    public private(set) var window: Int
    private var tickedAt = Instant.zero

    /// The replicas that this tick has found awake and leaderless without a turn.
    private var unpacedCount = 0

    init(_ context: ReplicationContext, peers: PeerMessenger) {
        self.context = context
        self.peers = peers
        window = context.settings.electionsInFlightMax
        queue = ElectionQueue(context.replicas)
        candidates = CandidateChoice(context)
    }

    /// Whether the shard has more groups than may elect at once.
    public var isActive: Bool { context.isPaced }

    /// The number of replicas that wait for a turn; this is linear.
    public var waitingCount: Int { context.replicas.count(where: \.isAwaitingTurn) }

    /// Moves a waiting replica ahead, because a client on some node needs its group.
    public func prioritize(_ replica: Replica, isOneOfMany: Bool) {
        guard replica.isAwaitingTurn, replica.pacing.stage != .queued(.requested) else { return }
        guard isOneOfMany else {
            queue.append(replica, as: .requested)
            return beginRequestedTurns()
        }
        if candidates.hasLiveMajority(replica), replica.isLeader || candidates.isFirst(in: replica)
        {
            queue.append(replica, as: .listed)
        }
    }

    /// Ends and begins turns; only clients get one while `awaitsControlLeader`.
    public func tick(awaitsControlLeader: Bool) {
        requestedTurns.removeAll(where: isOver)
        backgroundTurns.removeAll(where: isOver)
        if isActive, absences.contains(where: { $0.from == context.tick }) { checkQuorums() }
        adaptWindow()
        unpacedCount = 0
        beginRequestedTurns()
        guard peers.isEnabled, !awaitsControlLeader, context.tick >= backgroundResumesAt else {
            return
        }
        reviewStandby()
        beginBackgroundTurns()
    }

    private var electionTicks: Int { context.settings.raft.electionTicks }

    /// Additive increase and multiplicative decrease, for machines on which a full window takes too long.
    private func adaptWindow() {
        let limit = context.settings.electionsInFlightMax
        let step = max(1, limit / 16)
        let isLate = context.now > tickedAt + 3 * context.settings.tickNanoseconds
        tickedAt = context.now
        window =
            isLate ? max(step, window / 2) : min(limit, window + step)
    }

    private func isOver(_ turn: Turn) -> Bool {
        let replica = turn.replica
        if replica.isClosed || replica.isAwaitingTurn || context.tick >= turn.deadline {
            return true
        }
        let isForClient = turn.priority == .requested || turn.priority == .listed
        guard isForClient || !replica.machine.isIdle(in: replica) else {
            return replica.raft.isQuiescent
        }
        return serves(replica)
    }

    private func serves(_ replica: Replica) -> Bool {
        replica.hasKnownLeader && replica.appliedTerm == replica.raft.term
    }

    private func beginRequestedTurns() {
        while peers.isEnabled, requestedTurns.count < window,
            let replica = queue.first(.requested)
        {
            requestedTurns.append(beginTurn(of: replica, as: .requested))
        }
    }

    private func beginBackgroundTurns() {
        // A group in term zero is new, and only waits for its other replicas to be created.
        let electing = backgroundTurns.count { $0.replica.raft.term > .zero && !serves($0.replica) }
        backgroundRate.beginTick(electingCount: electing, hasWaitingClient: !requestedTurns.isEmpty)
        var budget = Limits.examinedPerTickMax
        for priority in ElectionPriority.allCases
        where priority != .requested && priority != .standby {
            // The front is taken even if the window is full, which discards the entries that have left.
            while let replica = queue.first(priority), budget > 0, hasRoom(for: priority),
                backgroundRate.allowsTurn
            {
                budget -= 1
                if let lower = demotion(of: replica, from: priority) {
                    queue.append(replica, as: lower)
                } else {
                    backgroundTurns.append(beginTurn(of: replica, as: priority))
                    backgroundRate.didBeginTurn()
                    if priority == .watched { onRequest(replica.id) }
                }
            }
        }
    }

    /// All peers of a returning node reconnect to it at once, so each takes only a share of a window.
    ///
    /// Otherwise the node would answer so late that it fell silent, and returned, again and again.
    private func hasRoom(for priority: ElectionPriority) -> Bool {
        guard backgroundTurns.count < window else { return false }
        guard priority == .reconnecting else { return true }
        let shares = min(max(1, peers.count / 2), Limits.reconnectionSharesMax)
        return backgroundTurns.count { $0.priority == .reconnecting } < max(1, window / shares)
    }

    /// Liveness is consulted as late as possible, so that a node that starts late still gets its groups.
    private func demotion(of replica: Replica, from priority: ElectionPriority) -> ElectionPriority?
    {
        guard priority != .minority else { return nil }
        guard candidates.hasLiveMajority(replica) else { return .minority }
        guard priority == .undecided else { return nil }
        if candidates.hasLiveLeader(replica) { return .reconnecting }
        return candidates.isFirst(in: replica) ? nil : .standby
    }

    private func beginTurn(of replica: Replica, as priority: ElectionPriority) -> Turn {
        replica.pacing = PacingState(hasHadTurn: true)
        resume(replica)
        if candidates.hasLiveLeader(replica) {
            replica.raft.contactLeader()
        } else if !replica.isLeaving, priority == .overdue || candidates.isFirst(in: replica) {
            replica.raft.standNow(tieBreaker: replica.id.number)
        } else {
            replica.raft.forgetLeader()
        }
        let deadline = context.tick + Limits.electionsPerTurn * electionTicks
        return Turn(replica: replica, priority: priority, deadline: deadline)
    }

    private func resume(_ replica: Replica) {
        replica.pacing.stage = .running
        replica.catchUp.beganAt = context.tick
        if replica.isLeader { replica.raft.wake() }
        context.replicas.touch(replica)
    }

    private func reviewStandby() {
        guard let first = queue.first(.standby) else {
            (peerProgressAt, firstStandby) = (context.tick, nil)
            return
        }
        let since = firstStandby.flatMap { $0.group == first.id ? $0.since : nil } ?? context.tick
        firstStandby = (first.id, since)
        if context.tick >= peerProgressAt + Limits.electionsUntilOverdue * electionTicks
            || context.tick >= since + Limits.electionsOnStandbyMax * electionTicks
        {
            queue.promoteStandby()
        }
    }

    /// Does the work of CheckQuorum for sleeping groups, so that none names a leader that cannot serve.
    private func checkQuorums() {
        let absent = absences.filter { $0.from <= context.tick }.map { ReplicaID($0.node.number) }
        for replica in context.replicas where replica.hasKnownLeader && mayPostpone(replica) {
            let voters = replica.raft.configuration.voters
            guard 2 * voters.count(where: absent.contains) >= voters.count else { continue }
            replica.raft.forgetLeader()
            context.replicas.touch(replica)
            enqueue(replica)
        }
    }

    /// The control group and the default keyspace never wait, nor does a replica that fetches a snapshot.
    private func isPaced(_ replica: Replica) -> Bool {
        isActive && replica.id > .lastReserved && !replica.isRestoring
    }

    /// A group that is in use keeps its timers.
    private func mayPostpone(_ replica: Replica) -> Bool {
        replica.isAwaitingTurn
            || isPaced(replica) && replica.raft.isQuiescent && !replica.waitsForLeader
    }

    private func enqueue(_ replica: Replica) {
        let stage = replica.pacing.stage
        guard stage != .queued(.requested), stage != .queued(.listed) else { return }
        // The watchers of a leader miss nothing, unless it may have been deposed.
        if replica.machine.hasWatchers, !replica.isLeader || replica.readiness != .current {
            return queue.append(replica, as: .watched)
        }
        let isPreferred = replica.placement.plannedLeader == context.node
        queue.append(
            replica,
            as: replica.isLeader ? .reconnecting : isPreferred ? .preferred : .undecided
        )
    }
}

// Events that concern many groups.
extension ElectionPacer {
    /// A peer has fallen silent or has restarted.
    public func didLose(_ node: NodeID, hasRestarted: Bool) {
        absences.removeAll { $0.node == node }
        if hasRestarted {
            candidates.noteRestart(of: node)
        } else {
            backgroundResumesAt = context.tick + Limits.ticksToAgreeOnSilence
            absences.append((node, context.tick + Limits.electionsUntilAbsent * electionTicks))
        }
        let lost = ReplicaID(node.number)
        for replica in context.replicas where replica.raft.configuration.includes(lost) {
            guard mayPostpone(replica) else {
                replica.raft.lost(lost)
                context.replicas.touch(replica)
                continue
            }
            if replica.raft.leader == lost {
                if hasRestarted || replica.raft.isQuiescent { context.replicas.touch(replica) }
                if hasRestarted { replica.raft.forgetLeader() } else { replica.raft.lost(lost) }
                enqueue(replica)
            } else if replica.isLeader || replica.isAwaitingTurn {
                replica.raft.markInactive(lost)
                enqueue(replica)
            }
        }
    }

    /// A silent peer is back.
    ///
    /// Groups were not kept awake for it, so it has missed their latest entries.
    public func didRegain(_ node: NodeID) {
        // The other nodes behind a healed partition are about to return too.
        backgroundResumesAt = context.tick + Limits.ticksToAgreeOnSilence
        absences.removeAll { $0.node == node }
        for replica in context.replicas
        where replica.raft.configuration.includes(ReplicaID(node.number)) {
            // An attempt from the outage would race the first candidate.
            let isAttempting =
                isPaced(replica) && !replica.hasKnownLeader && !replica.waitsForLeader
            if replica.isAwaitingTurn || isAttempting {
                enqueue(replica)
            } else {
                wakeLeader(replica)
            }
        }
    }

    /// Starts elections in the groups that `node` leads, because its port refuses connections.
    func failOver(from node: NodeID) {
        candidates.noteRefusal(by: node)
        let lost = ReplicaID(node.number)
        for replica in context.replicas
        where replica.raft.leader == lost && !replica.isLeaving && !replica.isRestoring {
            if postpone(replica) {
                replica.raft.forgetLeader()
                context.replicas.touch(replica)
            } else if replica.raft.failOver(from: lost, tieBreaker: replica.id.number) {
                context.replicas.touch(replica)
            }
        }
    }
}

// Events of one replica.
extension ElectionPacer {
    func didOpen(_ replica: Replica) { if isPaced(replica) { enqueue(replica) } }

    /// Has a sleeping replica wait for a turn; returns false if the caller is to wake it at once.
    func postpone(_ replica: Replica) -> Bool {
        guard mayPostpone(replica) else { return false }
        enqueue(replica)
        return true
    }

    /// Wakes the replica if it is a quiescent leader, at once or in its turn.
    func wakeLeader(_ replica: Replica) {
        guard replica.isLeader, replica.raft.isQuiescent, !postpone(replica) else { return }
        replica.raft.wake()
        context.replicas.touch(replica)
    }

    /// A Raft message has arrived.
    ///
    /// It does not begin a new attempt, or the replicas of a minority would keep each other awake.
    func willReceiveMessage(in replica: Replica) {
        guard replica.isAwaitingTurn else { return }
        if replica.pacing.stage == .queued(.standby) { peerProgressAt = context.tick }
        resume(replica)
    }

    /// Called at each tick of an awake replica, before its Raft's.
    func tick(_ replica: Replica) {
        if replica.isAwaitingTurn {
            if replica.isLeader, !replica.raft.isQuiescent { return resume(replica) }
            guard replica.waitsForLeader else { return }
            onRequest(replica.id)
            return prioritize(replica, isOneOfMany: false)
        }
        guard isPaced(replica), !replica.raft.isQuiescent, !candidates.hasLiveLeader(replica) else {
            return replica.pacing = PacingState()
        }
        replica.pacing.leaderlessTicks += 1
        if replica.pacing.leaderlessTicks > Limits.electionsPerAttempt * electionTicks,
            !replica.waitsForLeader
        {
            guard candidates.hasLiveMajority(replica) else {
                return replica.pacing.stage = .suspended
            }
            queue.append(replica, as: .overdue)
        } else if !replica.pacing.hasHadTurn {
            // Overload can depose the leaders of all awake groups, whose elections would then sustain it.
            unpacedCount += 1
            if unpacedCount > window { enqueue(replica) }
        }
    }
}
