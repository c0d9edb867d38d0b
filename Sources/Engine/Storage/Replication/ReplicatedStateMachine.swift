public import MartletModel
public import MartletRaftCore

/// The state that a Raft group's log drives, on one replica.
///
/// The engine calls every method on its shard's thread. Only `apply`, `snapshot` and `restore` are
/// required, and only they define replicated state: given the same commands, every replica must reach the
/// same state. The other methods are local policy. They may propose commands, but never change that state.
public protocol ReplicatedStateMachine: AnyObject {
    var traits: MachineTraits { get }

    /// The timestamp of the last applied command, or nil if the machine does not use group time.
    var time: GroupTime? { get }

    /// Applies one committed command, and completes `command.waiter` if there is one.
    ///
    /// A machine that must wait calls `Raft.pauseApply` instead, and keeps the waiter. It gets the command
    /// again, without the waiter, once it has resumed.
    func apply(_ command: CommittedCommand, in replica: Replica)

    /// Returns the current state as a value, which another thread writes. It should take constant time.
    func snapshot() -> any MachineSnapshot

    /// Replaces the state with the leader's. Returns false if the snapshot is of another machine type.
    func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool

    /// Accounts for the disk space and memory of a proposal, or returns the reason to reject it.
    func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal?

    /// Returns the reason to keep a command out of the log, if any. It is also called on followers.
    func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal?

    /// Whether a command is among the first to be rejected while the log waits for a snapshot, unlike remedies.
    func mayThrottle(_ payload: ByteSlice) -> Bool

    /// Returns false to drop the leader's append for lack of resources; Raft sends it again.
    func accepts(_ append: AppendEntries, in replica: Replica) -> Bool

    /// Whether this replica accepts a leadership transfer.
    var canLead: Bool { get }

    /// Whether the machine needs no ticks, so that its group may become quiescent.
    func isIdle(in replica: Replica) -> Bool

    /// When an idle machine needs its next tick; nil if only an input can give it work.
    ///
    /// It is asked whenever the replica goes to sleep. The tick may come earlier, or later if very many are due.
    func nextDeadline(in replica: Replica) -> Instant?

    /// Whether a new leader must add the time that the group has slept to the group time.
    var keepsTimeAsleep: Bool { get }

    /// Whether clients wait for commits without a request in progress, so that an election is urgent.
    var hasWatchers: Bool { get }

    /// Whether an idle machine still needs a step after the current tick.
    var needsStep: Bool { get }

    func didOpen(_ replica: Replica)

    /// Called before the replica leaves the shard. Requests that the machine holds fail with `refusal`.
    func willClose(_ replica: Replica, failingWith refusal: Refusal)

    /// Called in each turn that touches the replica, before Raft's output is processed.
    func willStep(_ replica: Replica)

    /// Called once per turn after the turn's commands were applied; the place to notify readers.
    func didStep(_ replica: Replica)

    /// Called at each tick while the replica is awake.
    func tick(_ replica: Replica)

    func didLoseLeadership(_ replica: Replica)
}

extension ReplicatedStateMachine {
    public var traits: MachineTraits { MachineTraits() }
    public var time: GroupTime? { nil }
    public var canLead: Bool { true }
    public var needsStep: Bool { false }
    public var keepsTimeAsleep: Bool { false }
    public var hasWatchers: Bool { false }

    public func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal? { nil }
    public func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal? { nil }
    public func mayThrottle(_ payload: ByteSlice) -> Bool { true }
    public func accepts(_ append: AppendEntries, in replica: Replica) -> Bool { true }
    public func isIdle(in replica: Replica) -> Bool { true }
    public func nextDeadline(in replica: Replica) -> Instant? { nil }
    public func didOpen(_ replica: Replica) {}
    public func willClose(_ replica: Replica, failingWith refusal: Refusal) {}
    public func willStep(_ replica: Replica) {}
    public func didStep(_ replica: Replica) {}
    public func tick(_ replica: Replica) {}
    public func didLoseLeadership(_ replica: Replica) {}
}

/// The properties of a machine type that change how its groups are replicated.
public struct MachineTraits: Sendable {
    /// Whether clients read and watch on followers, so that the leader announces each commit at once.
    public var isReadOnFollowers: Bool

    /// Whether commands depend on state that only the leader of one term has.
    ///
    /// Such commands are never forwarded, queued or proposed again in a later term.
    public var isBoundToTerm: Bool

    public init(isReadOnFollowers: Bool = true, isBoundToTerm: Bool = false) {
        self.isReadOnFollowers = isReadOnFollowers
        self.isBoundToTerm = isBoundToTerm
    }
}

/// A command that a majority has synced.
public struct CommittedCommand {
    public let header: CommandHeader
    public let body: ByteSlice
    public let index: LogIndex
    public let term: Term

    /// The client on this node that waits for the outcome, if any.
    public let waiter: Waiter?
}

/// A machine's state as an immutable value.
public protocol MachineSnapshot: Sendable {}

/// A snapshot in the machine's own encoding, which storage writes and reads without interpreting it.
public struct EncodedSnapshot: MachineSnapshot, Equatable {
    /// Empty for a new group.
    public var chunks: [ByteSlice]

    public init(chunks: [ByteSlice] = []) { self.chunks = chunks }
}
