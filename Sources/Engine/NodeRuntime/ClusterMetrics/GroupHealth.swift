internal import MartletController
internal import MartletModel

/// The state of a Raft group, on the one node that reports it.
///
/// That node is the group's leader. A group without one is reported by its first live replica, or by the
/// cluster's reporter if it has none, so adding up the nodes' metrics counts each group once.
struct GroupHealth {
    /// The leader's replica; nil while the group is offline.
    let leader: ReplicaSample?

    /// For an offline group, the replicas on live nodes.
    let inSyncCount: Int
    let replicaCount: Int

    var isOffline: Bool { leader == nil }

    var isUnderReplicated: Bool { !isOffline && inSyncCount < replicaCount }
}

extension NodeSample {
    /// Whether this node reports the values that describe the whole cluster: it has the lowest live ID.
    var isReporter: Bool {
        let first = cluster.image.members.first { !cluster.down.contains($0.id) }
        return (first?.id ?? cluster.node) == cluster.node
    }

    /// Nil if another node reports the group.
    func health(of group: ReplicatedGroup) -> GroupHealth? {
        let voters = group.establishedReplicas
        // A move that removes replicas does not make the group under-replicated.
        return health(of: group.group, on: voters, wanted: min(voters.count, group.replicas.count))
    }

    /// The health of a group that all control voters hold; nil if another node reports it.
    func health(ofUnplaced group: GroupID) -> GroupHealth? {
        guard !cluster.controlVoters.isEmpty else { return nil }
        return health(of: group, on: cluster.controlVoters, wanted: cluster.controlVoters.count)
    }

    private func health(of group: GroupID, on voters: [NodeID], wanted: Int) -> GroupHealth? {
        let (down, replica) = (cluster.down, replicas[group])
        let liveCount = voters.count { !down.contains($0) }
        // A leader that has just lost its majority has not stepped down yet.
        if liveCount > voters.count / 2 {
            guard let replica else { return nil }
            if replica.isLeader {
                return GroupHealth(
                    leader: replica,
                    inSyncCount: replica.inSyncCount,
                    replicaCount: wanted
                )
            }
            if let leader = replica.leader, !down.contains(leader) { return nil }
        }
        let firstLive = voters.first { !down.contains($0) }
        guard firstLive.map({ $0 == cluster.node }) ?? isReporter else { return nil }
        return GroupHealth(leader: nil, inSyncCount: liveCount, replicaCount: wanted)
    }
}

/// The numbers of unhealthy groups among those that this node reports.
struct HealthCounts {
    var offline: UInt64 = 0
    var underReplicated: UInt64 = 0

    mutating func add(_ health: GroupHealth?) {
        if health?.isOffline == true { offline += 1 }
        if health?.isUnderReplicated == true { underReplicated += 1 }
    }

    mutating func add(counts other: HealthCounts) {
        offline += other.offline
        underReplicated += other.underReplicated
    }
}
