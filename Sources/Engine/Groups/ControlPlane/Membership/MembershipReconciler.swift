internal import MartletController
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// Has each group's leader bring its group, step by step, to the members that the metadata wants.
///
/// All progress is in the logs, so the next leader continues an interrupted change. A future voter joins as a
/// learner and votes once it has caught up, so a member that never starts costs no quorum. A leaving voter
/// stays until enough of the wanted ones vote.
public final class MembershipReconciler {
    /// A leader's progress within one term.
    private final class Progress {
        /// The version of the members that the group agrees with.
        var agreedVersion: UInt64?

        /// Whether a control read in this term has completed, and when the last one began.
        var hasCurrentMetadata = false
        var askedAt: Tick?

        /// Whether this leader, which is to leave, has tried to transfer leadership.
        var hasTriedTransfer = false

        /// When it last began to conclude a move.
        var concludedAt: Tick?

        /// When the current move's departing holders were first seen without votes.
        var demotedAt: Tick?

        /// The departing holders that have finished their calls.
        var released: [NodeID] = []
    }

    /// Set by a front whose replicas of keyspaces report through `release` that they may be removed.
    public var awaitsReleases = false

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let requests: ControlRequests
    private let monitor: PeerMonitor
    private let census: MemberCensus
    private var progress = ReplicaStates<Progress>()

    /// Without it, keyspaces are copied regardless of their sizes.
    public var keyMemory: KeyMemory?
    private var keyBudget: (tick: Tick, value: KeyBudget)?

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        requests: ControlRequests,
        monitor: PeerMonitor,
        census: MemberCensus
    ) {
        self.engine = engine
        self.cluster = cluster
        self.requests = requests
        self.monitor = monitor
        self.census = census
    }

    /// Gives an open replica its latest placement.
    public func update(_ placement: GroupPlacement, of replica: Replica) {
        let former = replica.placement
        replica.placement = placement
        guard former.replicas != placement.replicas || former.move == nil && placement.move != nil
        else { return }
        progress[replica]?.concludedAt = nil
        progress[replica]?.demotedAt = nil
        progress[replica]?.released = []
        if replica.isLeader { replica.raft.wake() }
        recheck(replica)
    }

    /// On the leader, records that a holder which departs in `move` has no calls left.
    public func release(_ node: NodeID, from replica: Replica, in move: UInt64) {
        guard replica.placement.move == move, replica.placement.leaving.contains(node),
            progress[replica]?.released.contains(node) == false
        else { return }
        progress[replica]?.released.append(node)
    }

    /// Has the leader compare the group with the wanted members again.
    func recheck(_ replica: Replica) {
        progress[replica]?.agreedVersion = nil
        engine.replicas.touch(replica)
    }

    func reset(_ replica: Replica) { progress[replica] = nil }

    func hasDesiredMembers(_ replica: Replica) -> Bool {
        progress[replica]?.agreedVersion == cluster.membersVersion && replica.raft.isSettled
            || !cluster.image.isFounded
    }

    func tick(_ replica: Replica) {
        if engine.pacer.isActive, replica.isLeader { agreeIfUnchanged(replica) }
        guard replica.isLeader,
            engine.context.tick.number % ControlPlaneLimits.ticksBetweenMemberChecks == 0,
            !hasDesiredMembers(replica)
        else { return }
        let progress = progress[replica] ?? Progress()
        self.progress[replica] = progress
        guard hasCurrentMetadata(progress), replica.raft.isSettled else { return }
        var wanted = WantedMembers(
            cluster.image,
            replicas: replica.placement.replicas,
            replica.raft,
            departing: replica.id == .control
                ? census.departingMembers(of: replica) : busyHolders(of: replica, progress)
        )
        let present = replica.raft.configuration.replicas
        wanted.postpone(
            wanted.learners.filter { !present.contains($0) && lacksMemory($0, for: replica) }
        )
        guard controlGroupHas(wanted, for: replica) else { return }
        guard wanted.differ(from: replica.raft.configuration) else {
            guard wanted.areComplete else { return }
            if let move = replica.placement.move { return conclude(move, of: replica, progress) }
            progress.agreedVersion = cluster.membersVersion
            return
        }
        guard !isTransferring(replica, among: wanted.voters, progress) else { return }
        _ = replica.raft.changeMembers(voters: wanted.voters, learners: wanted.learners)
    }

    /// Lets a new leader that has nothing to change quiesce at once, which frees its turn for another group.
    ///
    /// It needs no control read: if its metadata is stale, the update wakes it.
    private func agreeIfUnchanged(_ replica: Replica) {
        guard replica.id != .control, replica.placement.move == nil, replica.raft.isSettled,
            !hasDesiredMembers(replica)
        else { return }
        let wanted = WantedMembers(
            cluster.image,
            replicas: replica.placement.replicas,
            replica.raft,
            departing: []
        )
        guard wanted.areComplete, !wanted.differ(from: replica.raft.configuration) else { return }
        if progress[replica] == nil { progress[replica] = Progress() }
        progress[replica]?.agreedVersion = cluster.membersVersion
    }

    /// A keyspace's departing holders that stay as learners, for at most a request timeout.
    ///
    /// A node answers a write when it applies it, so a removed replica would leave outcomes unknown.
    private func busyHolders(of replica: Replica, _ progress: Progress) -> [ReplicaID] {
        guard awaitsReleases, !replica.placement.leaving.isEmpty,
            cluster.image.keyspace(of: replica.id) != nil
        else { return [] }
        let configuration = replica.raft.configuration
        let busy = replica.placement.leaving
            .filter { cluster.image.member($0) != nil && !progress.released.contains($0) }
            .filter { $0 == engine.context.node || !monitor.isSilent($0) }
            .map { ReplicaID($0.number) }
            .filter(configuration.replicas.contains)
        if busy.contains(where: configuration.voters.contains) { return busy }
        progress.demotedAt = progress.demotedAt ?? engine.context.tick
        return hasTimedOut(progress.demotedAt) ? [] : busy
    }

    private func lacksMemory(_ newcomer: ReplicaID, for replica: Replica) -> Bool {
        guard let keyMemory, cluster.image.keyspace(of: replica.id) != nil else { return false }
        let (tick, node) = (engine.context.tick, NodeID(newcomer.number))
        if keyBudget?.tick != tick { keyBudget = (tick, keyMemory.budget(in: cluster.image)) }
        return replica.placement.replicas == nil
            ? keyBudget?.value.isTooSmall(node) == true
            : keyBudget?.value.blockedMoves[replica.id]?.contains(node) == true
    }

    /// Reads the control group once per term.
    ///
    /// A new leader may have older metadata than its predecessor had, and must not undo its changes.
    private func hasCurrentMetadata(_ progress: Progress) -> Bool {
        if progress.hasCurrentMetadata { return true }
        guard hasTimedOut(progress.askedAt) else { return false }
        progress.askedAt = engine.context.tick
        requests.readControl { if $0 == .readable { progress.hasCurrentMetadata = true } }
        return false
    }

    /// Nodes join the control group first; otherwise one could lead a group without receiving its placement.
    private func controlGroupHas(_ wanted: WantedMembers, for replica: Replica) -> Bool {
        guard replica.id != .control else { return true }
        let present = replica.raft.configuration.replicas
        let known = cluster.committedControlConfiguration.replicas
        return (wanted.voters + wanted.learners).allSatisfy {
            present.contains($0) || known.contains($0)
        }
    }

    /// Proposes the end of a move, after which the former holders delete their replicas.
    ///
    /// A read first proves that this node still leads: after a pause, a later leader may have moved the group
    /// elsewhere. The move also waits for a voter that has never had a replica, which afterwards could not tell
    /// that from a lost one. No move waits for a dead voter, nor a removal or repair for one that is down.
    private func conclude(_ move: UInt64, of replica: Replica, _ progress: Progress) {
        let (leaving, staying) = (replica.placement.leaving, cluster.image.stayingVoters)
        let isUrgent =
            leaving.isEmpty || leaving.contains { !staying.contains($0) || monitor.isDown($0) }
        let voters = replica.raft.configuration.voters.filter {
            isUrgent ? !monitor.isDown(NodeID($0.number)) : !monitor.isDead(NodeID($0.number))
        }
        guard voters.allSatisfy({ replica.raft.heldIndex(of: $0) ?? .zero > .zero }),
            hasTimedOut(progress.concludedAt)
        else { return }
        progress.concludedAt = engine.context.tick
        requests.read(replica) { [unowned self] outcome in
            let wanted = replica.placement.replicas?.map { ReplicaID($0.number) }.sorted()
            guard outcome == .readable, self.progress[replica] === progress,
                replica.placement.move == move, replica.isLeader, replica.raft.isSettled,
                replica.raft.configuration.replicas == wanted
            else { return }
            requests.propose(.moveConcluded(replica.id, change: move))
        }
    }

    /// A leader that is to leave first tries, once, to transfer leadership.
    ///
    /// Returns true while it does.
    private func isTransferring(
        _ replica: Replica,
        among voters: [ReplicaID],
        _ progress: Progress
    ) -> Bool {
        if replica.raft.successor != nil { return true }
        guard !voters.contains(engine.context.replicaID), !progress.hasTriedTransfer,
            let successor = replica.raft.likelySuccessor(among: voters)
        else { return false }
        progress.hasTriedTransfer = true
        engine.transfers.transfer(replica, to: NodeID(successor.number), reason: .membership)
        return true
    }

    private func hasTimedOut(_ start: Tick?) -> Bool {
        start.map { engine.context.tick >= $0 + engine.context.settings.requestTimeoutTicks }
            ?? true
    }
}
