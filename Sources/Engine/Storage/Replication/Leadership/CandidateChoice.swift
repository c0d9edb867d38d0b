internal import MartletModel
internal import MartletRaftCore

/// Chooses the voter that campaigns first, so that nodes that agree on liveness split no votes.
struct CandidateChoice {
    private let context: ReplicationContext

    /// The nodes that have refused a connection, until their silence would have shown.
    private var refusedUntil: [NodeID: Tick] = [:]

    init(_ context: ReplicationContext) { self.context = context }

    mutating func noteRefusal(by node: NodeID) {
        refusedUntil[node] = context.tick + 2 * context.settings.raft.electionTicks
    }

    mutating func noteRestart(of node: NodeID) { refusedUntil[node] = nil }

    func hasLiveLeader(_ replica: Replica) -> Bool { replica.raft.leader.map(isUp) == true }

    func hasLiveMajority(_ replica: Replica) -> Bool {
        let voters = replica.raft.configuration.voters
        return voters.count(where: isUp) > voters.count / 2
    }

    /// Whether this node is the preferred leader, or takes the place of one that is down.
    func isFirst(in replica: Replica) -> Bool {
        let live = replica.raft.configuration.voters.filter(isUp)
        guard !live.isEmpty else { return false }
        if let planned = replica.placement.plannedLeader, live.contains(ReplicaID(planned.number)) {
            return planned == context.node
        }
        // Placement follows the IDs too, so a plain remainder could give one survivor all groups.
        let mixed = (replica.id.number &* 0x9e37_79b9_7f4a_7c15) >> 32
        return live[Int(mixed) % live.count] == context.replicaID
    }

    private func isUp(_ replica: ReplicaID) -> Bool {
        let node = NodeID(replica.number)
        return node == context.node
            || !context.cluster.isSilent(node) && context.tick >= refusedUntil[node] ?? .zero
    }
}
