internal import MartletController
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Returns leadership to each group's preferred leader, for example after a restart of all nodes.
///
/// A transfer starts when an earlier one ends, and `PreferredLeaderBackoff` spaces the attempts of one group.
final class PreferredLeaderBalancer {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private var returns = PreferredLeaderBackoff()

    /// For groups that another node should lead, the index that it must have synced at the next round.
    private var requiredIndexes: [GroupID: LogIndex] = [:]

    /// The groups of the current round that wait for their transfer, the next one last.
    private var pending: [GroupID] = []

    /// Those of them that an administrator has requested.
    private var urgent: Set<GroupID> = []

    /// Whether the shard led no group in place of another node, and nothing has changed since.
    private var isSettled = false

    init(_ engine: ReplicationEngine, cluster: ClusterState, monitor: PeerMonitor) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
    }

    func tick() {
        if cluster.image.isDrained(engine.context.node) { isSettled = false }
        guard engine.eligibility.isEligible, !isSettled else { return }
        switch engine.context.tick.number % ControlPlaneLimits.ticksBetweenLeaderBalancing {
        case 0: return balance(urgent: [])
        case ControlPlaneLimits.ticksBetweenLeaderBalancing - ControlPlaneLimits.ticksToKeepUp:
            requiredIndexes = [:]
            for replica in engine.replicas where preferredLeader(of: replica) != nil {
                requiredIndexes[replica.id] = replica.raft.commitIndex
            }
            isSettled = requiredIndexes.isEmpty && pending.isEmpty
        case _: break
        }
        startTransfers()
    }

    /// A group's placement has changed, or this shard has become its leader.
    func noteChange() { isSettled = false }

    func forget(_ group: GroupID) { returns.forget(group) }

    /// Transfers groups to preferred leaders that vote, keep up and have been up for a while.
    ///
    /// A leader takes no proposals until its successor has synced the whole log, so a slow one would stall
    /// clients. `urgent` groups were requested by an administrator and go first.
    func balance(urgent requested: Set<GroupID>) {
        urgent.formUnion(requested)
        let ready = engine.replicas.filter { readySuccessor(of: $0) != nil }.map(\.id)
        pending = (ready.filter(urgent.contains) + ready.filter { !urgent.contains($0) }).reversed()
        startTransfers()
    }

    private func startTransfers() {
        let window = min(MartletController.Limits.leadersReturnedAtOnce, engine.pacer.window)
        while engine.transfers.inFlightCount < window,
            let group = pending.popLast()
        {
            let isUrgent = urgent.remove(group) != nil
            guard let replica = engine.replicas[group], let node = readySuccessor(of: replica),
                returns.admit(group, isUrgent: isUrgent, at: engine.context.tick)
            else { continue }
            engine.transfers.transfer(replica, to: node, reason: .preferredLeader)
        }
        if pending.isEmpty { urgent = [] }
    }

    private func readySuccessor(of replica: Replica) -> NodeID? {
        guard let node = preferredLeader(of: replica), replica.raft.successor == nil,
            case let successor = ReplicaID(node.number),
            replica.raft.configuration.voters.contains(successor),
            replica.raft.isCaughtUp(successor),
            replica.raft.heldIndex(of: successor) ?? .zero >= requiredIndexes[replica.id] ?? .zero,
            monitor.isSteady(node)
        else { return nil }
        return node
    }

    /// Nil unless this node leads the group in place of another.
    private func preferredLeader(of replica: Replica) -> NodeID? {
        guard replica.isLeader else { return nil }
        let (own, planned) = (engine.context.node, replica.placement.plannedLeader)
        guard cluster.image.isDrained(own), planned.map(monitor.isSteady) != true else {
            return planned == own ? nil : planned
        }
        // A drained node also gives up the groups that have no preferred leader, or one that is down.
        return replica.raft.configuration.voters.lazy.map { NodeID($0.number) }
            .first { [self] in !cluster.image.isDrained($0) && monitor.isSteady($0) }
    }
}
