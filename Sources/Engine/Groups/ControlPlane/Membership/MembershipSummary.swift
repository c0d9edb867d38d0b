internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// The nodes that a set of replicas depends on.
struct NodeReferences: Sendable, Equatable {
    /// The nodes in any latest or committed configuration, and those in any committed one.
    private(set) var configured: [NodeID] = []
    private(set) var committed: [NodeID] = []
    private(set) var leaders: [NodeID] = []

    /// Whether a replica may depend on a former member that it cannot name.
    ///
    /// That is so while it knows no configuration or no leader. A moving group is exempt, because its holders
    /// stay members for as long as it needs them.
    private(set) var isIncomplete = false

    /// Stands in for a shard that has not reported since the members changed.
    static var unknown: NodeReferences {
        var references = NodeReferences()
        references.isIncomplete = true
        return references
    }

    mutating func add(_ replica: Replica) {
        let (latest, settled) = (replica.raft.configuration, replica.raft.committedConfiguration)
        configured.include(replicasOf: latest)
        configured.include(replicasOf: settled)
        committed.include(replicasOf: settled)
        if let leader = replica.leaderNode { leaders.include(leader) }
        if replica.placement.move == nil, latest.voters.isEmpty || !replica.hasKnownLeader {
            isIncomplete = true
        }
    }

    mutating func add(_ other: NodeReferences) {
        for node in other.configured { configured.include(node) }
        for node in other.committed { committed.include(node) }
        for node in other.leaders { leaders.include(node) }
        isIncomplete = isIncomplete || other.isIncomplete
    }
}

/// What the home shard needs to know about another shard's groups to add, promote and remove members.
struct MembershipSummary: Sendable, Equatable {
    /// The version of the members that the shard had when it made the summary.
    var membersVersion: UInt64
    var references: NodeReferences

    /// For each node, the groups that need its vote, and those in which it should vote but does not.
    var votesHeld: [NodeID: Int] = [:]
    var votesMissing: [NodeID: Int] = [:]

    var readyLearners: [NodeID] = []
}

extension [NodeID] {
    fileprivate mutating func include(_ node: NodeID) { if !contains(node) { append(node) } }

    /// Nearly every group adds nothing, so this checks before `replicas` allocates and sorts.
    fileprivate mutating func include(replicasOf configuration: GroupConfiguration) {
        if covers(configuration.voters), covers(configuration.outgoingVoters),
            covers(configuration.learners)
        {
            return
        }
        for id in configuration.replicas { include(NodeID(id.number)) }
    }

    private func covers(_ replicas: [ReplicaID]) -> Bool {
        replicas.allSatisfy { contains(NodeID($0.number)) }
    }
}
