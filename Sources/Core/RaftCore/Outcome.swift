public import MartletModel

/// The result of `Raft.propose`.
public enum ProposeOutcome: Sendable, Equatable {
    /// The entry was appended at this index; a new leader may still overwrite it.
    case accepted(LogIndex)

    /// Nothing was appended; retry at the given leader, if one is known.
    case notLeader(ReplicaID?)

    /// Nothing was appended; retry after more of the log has been committed.
    case tooManyUncommittedBytes(limit: Int)

    /// Nothing was appended; retry after the leadership transfer completes or is aborted.
    case transferringLeadership(to: ReplicaID)
}

/// The result of `Raft.transferLeadership`.
public enum TransferOutcome: Sendable, Equatable {
    /// The transfer is in progress.
    ///
    /// It has succeeded when `Raft.leader` is the successor, and was aborted if `Raft.successor`
    /// becomes nil while this replica still leads.
    case begun

    /// The target is this leader; any transfer in progress was aborted.
    case leadsAlready

    case notLeader(ReplicaID?)

    /// The group has no such voter.
    case notVoter
}

/// The result of `Raft.changeMembers`.
public enum ChangeOutcome: Sendable, Equatable {
    /// The configuration was appended at this index; the change is complete when `Raft.isSettled`.
    case begun(LogIndex)

    /// The group already has the requested configuration.
    case unchanged

    case notLeader(ReplicaID?)

    /// Retry after this leader has committed an entry of its own term.
    case tooEarly

    /// Retry after the current membership change or leadership transfer has finished.
    case changeUnderWay

    /// The request has no voters or lists a replica twice.
    case notAGroup
}

/// The result of `Raft.read`.
public enum ReadOutcome: Sendable, Equatable {
    /// The request will appear exactly once, in `Ready.readable` or `Ready.droppedReads`.
    case accepted

    case notLeader(ReplicaID?)

    /// The read queue is full; retry after a round has been confirmed.
    case tooManyReads(limit: Int)
}
