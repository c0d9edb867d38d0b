/// A replica's current role (Raft §5.1, thesis §4.2.1, §9.6).
public enum Role: Sendable, Hashable {
    /// Follows a leader, or waits for one; becomes `preCandidate` when it hears of none.
    case follower

    /// Receives the log but does not count towards a quorum.
    case learner

    /// Requests pre-votes; becomes `candidate` if it wins and `follower` if it loses.
    case preCandidate

    /// Asks for votes in a new term; becomes `leader` or `follower`.
    case candidate

    /// Leads until it hears of a newer term, or hears no majority for an election timeout.
    case leader
}
