public import MartletModel

/// One entry of a group's Raft log.
public struct Entry: Sendable, Equatable {
    public let index: LogIndex
    public let term: Term
    public let kind: Kind

    /// The encoded command or configuration; empty if the kind is `empty`.
    public let payload: ByteSlice

    /// The entry type, whose raw values are part of the disk and wire formats.
    public enum Kind: UInt8, Sendable {
        /// A no-op: a new leader's first entry (Raft §5.4.2) or a repair point.
        case empty = 0

        /// A command for the state machine.
        case command = 1

        /// An encoded `GroupConfiguration`, effective as soon as it is appended (thesis §4.1).
        case configuration = 2
    }

    public init(index: LogIndex, term: Term, kind: Kind, payload: ByteSlice) {
        self.index = index
        self.term = term
        self.kind = kind
        self.payload = payload
    }
}

/// The state that must be durable before any message that depends on it is sent (thesis §3.8).
public struct HardState: Sendable, Equatable {
    public var term: Term
    public var votedFor: ReplicaID?

    /// A lower bound on the commit index, up to which entries can be applied after a restart.
    public var commitIndex: LogIndex

    public init(term: Term, votedFor: ReplicaID?, commitIndex: LogIndex) {
        self.term = term
        self.votedFor = votedFor
        self.commitIndex = commitIndex
    }

    public static let initial = HardState(term: .zero, votedFor: nil, commitIndex: .zero)
}

/// A snapshot's last included index and term, and the configuration at that index (thesis §5.1).
public struct SnapshotMetadata: Sendable, Equatable {
    public var index: LogIndex
    public var term: Term
    public var configuration: GroupConfiguration

    public init(index: LogIndex, term: Term, configuration: GroupConfiguration) {
        self.index = index
        self.term = term
        self.configuration = configuration
    }
}
