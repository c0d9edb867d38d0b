/// Whether a replica may answer clients from its own state (docs/design/groups.md).
///
/// A node's readiness is that of its replica of the control group.
public enum Readiness: Sendable, Equatable {
    /// The replica has just been opened, and has not heard from a leader.
    case awaitingLeader

    /// The replica has a leader, and may lack changes that were committed before it found that leader.
    case catchingUp

    /// The replica has caught up, and follows or leads its group.
    case current

    /// The replica has no leader, and answers from state that was complete at some time.
    case cutOff

    /// The replica has no leader, and has never caught up.
    case incomplete

    /// The replica is damaged, and has no leader to repair it.
    case halted

    /// Whether the replica's state may decide a response, including a denial, "not found" and "now".
    public var mayAnswer: Bool { self == .current || self == .cutOff }

    /// Whether the replica is expected to answer soon, so that a request should wait for it.
    public var isPending: Bool { self == .awaitingLeader || self == .catchingUp }
}
