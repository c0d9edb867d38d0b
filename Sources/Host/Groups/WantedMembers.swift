internal import Controller
internal import Model
internal import RaftCore

/// What a group's leader makes of its group next, so that it becomes what the cluster wants.
///
/// Those vote who are to, and do already or have caught up; the others learn.
struct WantedMembers: Equatable {
    let voters: [ReplicaID]
    let learners: [ReplicaID]

    /// Whether that is all: nobody who is to vote is still to catch up, nobody to leave stays or
    /// learns on.
    let areComplete: Bool

    /// `replicas` are the members that are to hold the group; all, with those that learn, if nil.
    ///
    /// Former members that are `departing` learn.
    init(
        _ image: MetadataImage,
        replicas: [NodeID]?,
        _ raft: Raft,
        departing: [ReplicaID]
    ) {
        let current = raft.configuration.voters
        let wanted = (replicas ?? image.votingMembers).map { ReplicaID($0.number) }.sorted()
        var ready = wanted.filter { current.contains($0) || Self.isReady($0, raft) }
        var able = ready
        var learning: [ReplicaID] = []
        if replicas == nil {
            learning = image.learningMembers.map { ReplicaID($0.number) }
        } else {
            // A group moves only to where a majority keeps up: it would stand still halfway, and
            // could not be called back.
            ready.removeAll { !current.contains($0) && !Self.isPresent($0, raft) }
            able = ready.filter { $0 == raft.replica || raft.isCaughtUp($0) }
        }
        // Voters that are to leave stay until a majority of those who are to vote can: with fewer, what
        // is committed would for a while be on too few disks.
        let staying = able.count > wanted.count / 2 ? [] : current.filter { !ready.contains($0) }
        let voters = (ready + staying).sorted()
        self.voters = voters
        learners = (wanted + learning + departing).filter { !voters.contains($0) }.sorted()
        areComplete = voters == wanted && departing.isEmpty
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
