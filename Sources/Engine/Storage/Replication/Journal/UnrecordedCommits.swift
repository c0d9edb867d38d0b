internal import MartletModel
internal import MartletRaftCore

/// The replicas whose commit index is ahead of the one in the journal.
///
/// Raft writes the commit index only along with new entries, so the journal does not know that a group's
/// last entries are committed. A node that restarts without a quorum could not apply them.
struct UnrecordedCommits {
    /// Each replica is listed once.
    private var replicas: [Replica] = []

    /// Lists the replica if its commit index has advanced; called after each of its steps.
    mutating func note(_ replica: Replica) {
        guard !replica.hasUnrecordedCommit, Self.durableCommit(of: replica) > replica.recordedCommit
        else { return }
        replica.hasUnrecordedCommit = true
        replicas.append(replica)
    }

    /// Returns the states to write, and forgets the replicas.
    mutating func take() -> [JournalGroupState] {
        defer { replicas.removeAll(keepingCapacity: true) }
        return replicas.compactMap { replica in
            replica.hasUnrecordedCommit = false
            let commit = Self.durableCommit(of: replica)
            guard !replica.isClosed, !replica.isMarkedDamaged, commit > replica.recordedCommit
            else { return nil }
            replica.recordedCommit = commit
            let state = JournalState(
                term: replica.raft.term,
                votedFor: replica.raft.votedFor?.number ?? 0,
                commitIndex: commit
            )
            return JournalGroupState(group: replica.id, state: state)
        }
    }

    /// Beyond the durable index, the disk may still hold entries that have been replaced.
    private static func durableCommit(of replica: Replica) -> LogIndex {
        replica.catchUp.recordable(min(replica.raft.commitIndex, replica.raft.durableIndex))
    }
}
