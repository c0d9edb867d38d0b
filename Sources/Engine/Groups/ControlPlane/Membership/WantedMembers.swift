internal import MartletController
internal import MartletModel
internal import MartletRaftCore

/// What a group's leader makes of its group next, so that it becomes what the cluster wants.
///
/// Those vote who are to, and do already or have caught up; the others learn.
struct WantedMembers: Equatable {
    let voters: [ReplicaID]
    private(set) var learners: [ReplicaID]

    /// Whether that is all: nobody who is to vote is still to catch up, nobody to leave stays or
    /// learns on.
    private(set) var areComplete: Bool

    /// `replicas` are the members that are to hold the group; if nil, all do, and the control voters vote.
    ///
    /// Former members and holders that are `departing` learn.
    init(
        _ image: MetadataImage,
        replicas: [NodeID]?,
        _ raft: Raft,
        departing: [ReplicaID]
    ) {
        let wanted = (replicas ?? image.controlVoters).map { ReplicaID($0.number) }.sorted()
        let members = replicas == nil ? image.members.map { ReplicaID($0.id.number) } : []
        let learning = members.filter { !wanted.contains($0) }
        // A member that only gives up its vote keeps it until its successor can take over.
        let current = raft.configuration.voters
        let isExchange =
            current.allSatisfy(members.contains) && current.contains(where: learning.contains)
        let voters =
            replicas == nil && !isExchange
            ? Self.voters(followingMembers: wanted, raft) : Self.voters(movingTo: wanted, raft)
        self.voters = voters
        learners = (wanted + learning + departing).filter { !voters.contains($0) }.sorted()
        areComplete = voters == wanted && departing.isEmpty
    }

    /// Leaves out nodes that have yet to join the group, so that they get no copy of it.
    mutating func postpone(_ newcomers: [ReplicaID]) {
        learners.removeAll(where: newcomers.contains)
        if !newcomers.isEmpty { areComplete = false }
    }

    /// Each votes as soon as it can.
    ///
    /// Voters that are to leave stay until a majority of those who are to vote can: with fewer, what is
    /// committed would for a while be on too few disks.
    private static func voters(followingMembers wanted: [ReplicaID], _ raft: Raft) -> [ReplicaID] {
        let current = raft.configuration.voters
        let ready = wanted.filter { current.contains($0) || isReady($0, raft) }
        guard ready.count <= wanted.count / 2 else { return ready }
        return (ready + current.filter { !ready.contains($0) }).sorted()
    }

    /// The voters change in one step, when all who arrive can vote: between three and three there are
    /// never two, of whom none may fail.
    ///
    /// And only to where a majority keeps up: the group would stand still halfway, and could not be
    /// called back.
    private static func voters(movingTo wanted: [ReplicaID], _ raft: Raft) -> [ReplicaID] {
        let current = raft.configuration.voters
        let haveArrived = wanted.allSatisfy {
            current.contains($0) || isReady($0, raft) && isPresent($0, raft)
        }
        let able = wanted.count { $0 == raft.replica || raft.isCaughtUp($0) }
        return haveArrived && able > wanted.count / 2 ? wanted : current
    }

    private static func isReady(_ replica: ReplicaID, _ raft: Raft) -> Bool {
        raft.configuration.learners.contains(replica) && raft.isCaughtUp(replica)
    }

    /// Whether what the leader has heard is of this replica, and not a late word of one that its node had before.
    private static func isPresent(_ replica: ReplicaID, _ raft: Raft) -> Bool {
        raft.heldIndex(of: replica) ?? .zero >= raft.configurationIndex
    }

    func differ(from configuration: GroupConfiguration) -> Bool {
        voters != configuration.voters || learners != configuration.learners
    }
}
