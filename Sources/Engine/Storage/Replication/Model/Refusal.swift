/// The reason that a request was not carried out.
///
/// Except for `timedOut`, a refused command is not in the log and will never be applied.
public enum Refusal: Sendable, Equatable {
    /// No leader was found in time.
    case noLeader

    /// The local replica is damaged and has no leader to repair it.
    case groupDamaged

    /// The outcome is unknown: the command may have been applied, or may be applied later.
    case timedOut

    /// A limit on pending requests was reached; retry later.
    case tooManyRequests

    /// A disk that the command needs is full.
    case storageFull

    /// The command exceeds a node's memory for keys, or for the state of partitions.
    case memoryFull

    /// The command does not decode. A front that validates its requests never sees this.
    case malformedCommand

    case commandTooLarge

    /// The group is not on this shard.
    case unknownGroup

    /// The request needs the leader, and this node does not lead.
    case notLeader

    /// The target of a leadership transfer is not a voter.
    case notVoter

    /// The target of a leadership transfer did not take over in time; the request may be retried.
    case notTransferred

    /// Some node's version does not support the command.
    case olderNodes

    /// The learner to be promoted lacks more than a tenth of the log; retry later.
    case learnerNotReady

    /// The batch is from an unknown producer and is not its first; resend the earliest unacknowledged one.
    case unknownProducer
}
