public import MartletModel

/// A message between two replicas of one group, which may be lost, duplicated or reordered.
public struct Message: Sendable, Equatable {
    public var source: ReplicaID
    public var target: ReplicaID
    public var term: Term
    public var body: Body

    public init(source: ReplicaID, target: ReplicaID, term: Term, body: Body) {
        self.source = source
        self.target = target
        self.term = term
        self.body = body
    }

    public enum Body: Sendable, Equatable {
        case requestVote(RequestVote)
        case voteReply(VoteReply)
        case append(AppendEntries)
        case appendReply(AppendReply)
        case heartbeat(Heartbeat)
        case heartbeatReply(HeartbeatReply)

        /// Asks the host to stream a snapshot; the follower's host then calls `snapshotReceived`.
        case installSnapshot(SnapshotMetadata)

        /// Tells the target of a leadership transfer to campaign immediately (thesis §3.10).
        case timeoutNow

        /// A damaged replica's acknowledgement, which does not count towards any quorum.
        case repairing(RepairProgress)

        /// The leader's reply to `repairing`, naming the entry that completes the repair.
        case repairPoint(RepairPoint)
    }
}

/// A request for a vote or a pre-vote (thesis §3.4, §9.6).
public struct RequestVote: Sendable, Equatable {
    public var isPreVote: Bool

    /// Whether the leader requested this election, overriding leader stickiness (thesis §4.2.3).
    ///
    /// It is never set together with `isPreVote`.
    public var isTransfer: Bool

    public var lastIndex: LogIndex
    public var lastTerm: Term

    public init(
        isPreVote: Bool,
        isTransfer: Bool = false,
        lastIndex: LogIndex,
        lastTerm: Term
    ) {
        self.isPreVote = isPreVote
        self.isTransfer = isTransfer
        self.lastIndex = lastIndex
        self.lastTerm = lastTerm
    }
}

public struct VoteReply: Sendable, Equatable {
    public var isPreVote: Bool
    public var isGranted: Bool

    public init(isPreVote: Bool, isGranted: Bool) {
        self.isPreVote = isPreVote
        self.isGranted = isGranted
    }
}

/// A request to append contiguous entries, possibly none, after `previousIndex` (thesis §3.5).
public struct AppendEntries: Sendable, Equatable {
    public var previousIndex: LogIndex
    public var previousTerm: Term
    public var entries: [Entry]
    public var commitIndex: LogIndex

    /// Whether the follower should also reply `received` before the entries are durable.
    public var wantsReceipt: Bool

    public init(
        previousIndex: LogIndex,
        previousTerm: Term,
        entries: [Entry],
        commitIndex: LogIndex,
        wantsReceipt: Bool = false
    ) {
        self.previousIndex = previousIndex
        self.previousTerm = previousTerm
        self.entries = entries
        self.commitIndex = commitIndex
        self.wantsReceipt = wantsReceipt
    }
}

public enum AppendReply: Sendable, Equatable {
    /// The follower's log matches the leader's through `matchIndex` and is durable that far.
    case accepted(matchIndex: LogIndex)

    /// The follower's log matches through `lastIndex` in memory, so a crash may lose entries.
    case received(lastIndex: LogIndex)

    /// The log differs at `previousIndex`; it may agree at `hintIndex`, where its term is `hintTerm`.
    case rejected(previousIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term)
}

/// Resets a follower's election timer, and carries the commit index and the open read round.
public struct Heartbeat: Sendable, Equatable {
    /// The leader's commit index, capped at the follower's match index.
    public var commitIndex: LogIndex
    public var round: ReadRound?

    /// Whether the leader is quiescing; a follower whose log ends at `commitIndex` does so too.
    public var isLast: Bool

    public init(commitIndex: LogIndex, round: ReadRound?, isLast: Bool = false) {
        self.commitIndex = commitIndex
        self.round = round
        self.isLast = isLast
    }
}

public struct HeartbeatReply: Sendable, Equatable {
    public var round: ReadRound?

    public init(round: ReadRound?) { self.round = round }
}

/// Identifies a ReadIndex round (thesis §6.4).
///
/// Numbers are unique within a term, so a late reply cannot confirm a later read.
public struct ReadRound: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }
}
