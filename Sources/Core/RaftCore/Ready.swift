public import MartletModel

/// The work that the host must perform after a batch of inputs.
///
/// In this order:
///
/// 1. send `messages`: they depend on nothing that is not yet on disk (a leader's appends and
///    heartbeats among them: it writes in parallel with its followers, thesis §10.2.1);
/// 2. write `persist` to the journal and sync it; several may be under way, oldest first;
/// 3. once it is synced, send its `messages` and step `persisted` with its `receipt`;
/// 4. apply `committed`, which a majority has on disk, in order;
/// 5. serve the reads of `readable` once everything up to their index is applied.
public struct Ready: Sendable, Equatable {
    public var messages: [Message] = []
    public var persist: Persist?
    public var committed: [Entry] = []
    public var readable: [ReadableRound] = []

    /// The reads that failed because this replica lost leadership.
    public var droppedReads: [ReadRequest] = []

    public init() {}

    public var isEmpty: Bool {
        messages.isEmpty && persist == nil && committed.isEmpty && readable.isEmpty
            && droppedReads.isEmpty
    }
}

/// A write, and the messages that must not be sent until it is durable.
///
/// With neither hard state nor entries it needs no sync of its own: its messages wait only for the
/// writes before it.
public struct Persist: Sendable, Equatable {
    /// The hard state to write, or nil if the stored one is sufficient.
    public var hardState: HardState?

    /// Contiguous entries that overwrite the stored log from the first one's index on.
    public var entries: [Entry]

    /// The messages to send once this write and all earlier ones are synced.
    public var messages: [Message]

    public var receipt: PersistReceipt

    public init(
        hardState: HardState?,
        entries: [Entry],
        messages: [Message],
        receipt: PersistReceipt
    ) {
        self.hardState = hardState
        self.entries = entries
        self.messages = messages
        self.receipt = receipt
    }
}

/// Identifies a write; passing it to `Raft.persisted` also completes all earlier writes.
///
/// Raft uses only `number`. The index and term are informational, because the log can be truncated
/// and rewritten during a sync (the ABA race of etcd-io/raft).
public struct PersistReceipt: Sendable, Equatable {
    public var number: UInt64
    public var lastIndex: LogIndex
    public var lastTerm: Term

    public init(number: UInt64, lastIndex: LogIndex, lastTerm: Term) {
        self.number = number
        self.lastIndex = lastIndex
        self.lastTerm = lastTerm
    }
}

/// An opaque read identifier, chosen by the host and returned in `Ready`.
public struct ReadRequest: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }
}

/// Reads that may be served from a state machine that has applied `index`.
public struct ReadableRound: Sendable, Equatable {
    public var index: LogIndex
    public var requests: [ReadRequest]

    public init(index: LogIndex, requests: [ReadRequest]) {
        self.index = index
        self.requests = requests
    }
}
