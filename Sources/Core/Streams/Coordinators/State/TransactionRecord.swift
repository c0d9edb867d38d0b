public import MartletModel

/// A transaction's state, named as in Kafka; the raw values are persisted.
public enum TransactionPhase: UInt8, Sendable, CaseIterable {
    /// No transaction has started since InitProducerId.
    case empty = 0
    case ongoing = 1

    /// The outcome is final, and markers are being written.
    case prepareCommit = 2
    case prepareAbort = 3

    /// All markers are written.
    case completeCommit = 4
    case completeAbort = 5

    public var name: String {
        switch self {
        case .empty: "Empty"
        case .ongoing: "Ongoing"
        case .prepareCommit: "PrepareCommit"
        case .prepareAbort: "PrepareAbort"
        case .completeCommit: "CompleteCommit"
        case .completeAbort: "CompleteAbort"
        }
    }

    /// Whether the outcome is final but markers may be outstanding.
    var isPreparing: Bool { self == .prepareCommit || self == .prepareAbort }
}

/// A record version that orders the transactions of one transactional ID.
///
/// It distinguishes transactions of producers that do not bump their epoch.
public struct TransactionStamp: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }

    /// The stamp of an administrator's marker, which is matched by epoch alone.
    public static let none = TransactionStamp(0)
}

/// The replicated state of a transactional ID: its producer and its latest transaction.
public struct TransactionRecord: Sendable, Equatable {
    /// The compare-and-set version, which increases by one with each stored record.
    public var version: UInt64 = 0
    public var producer: ProducerID
    public var epoch = ProducerEpoch.none

    /// The previous producer ID, which with `formerEpoch` identifies retries; may be `none`.
    public var formerProducer = ProducerID.none
    public var formerEpoch = ProducerEpoch.none

    /// The producer ID to use after this transaction if the epoch is exhausted; otherwise `none`.
    public var nextProducer = ProducerID.none

    /// The transaction timeout in milliseconds.
    public var timeout: Int32
    public var phase = TransactionPhase.empty

    /// Whether every transaction bumps the producer epoch (KIP-890).
    public var raisesEpoch = false

    /// The partitions, sorted by topic name and index.
    public var partitions: [TopicPartition] = []

    /// Consumer groups with offsets in the transaction; sorted.
    public var groups: [ByteSlice] = []

    /// The start in Unix milliseconds, or −1 if no transaction is in progress.
    public var startedAt: Int64 = -1

    /// The start in group time, from which the timeout runs.
    public var startTime = GroupTime.zero

    /// The group time of the last change, from which retention runs.
    public var time = GroupTime.zero

    init(producer: ProducerID, timeout: Int32) {
        self.producer = producer
        self.timeout = timeout
    }

    /// Whether a new producer ID is needed; the last epoch is reserved for fencing.
    var isEpochExhausted: Bool { epoch.number >= Int16.max - 1 }

    public var stamp: TransactionStamp { TransactionStamp(version) }

    /// When a commit that awaits its markers was decided, in Unix milliseconds; otherwise nil.
    ///
    /// All its markers have this timestamp, whichever leader sends them, so a restore to a time keeps all
    /// of the transaction or none.
    public var decidedAt: Int64? {
        guard phase == .prepareCommit, startedAt >= 0 else { return nil }
        return startedAt &+ time.number &- startTime.number
    }

    /// Whether the transaction was decided as a commit.
    public var isCommitted: Bool { phase == .prepareCommit || phase == .completeCommit }
}

/// The offsets that a producer sent for a group in a transaction that is not decided yet.
public struct PendingOffsets: Sendable, Equatable {
    public internal(set) var epoch: ProducerEpoch
    public internal(set) var stamp: TransactionStamp
    public internal(set) var offsets = OffsetTable()
}

/// A producer's latest marker, which fences late offset commits.
public struct EndedProducer: Sendable, Equatable {
    public internal(set) var epoch: ProducerEpoch
    public internal(set) var stamp: TransactionStamp
    public internal(set) var time: GroupTime
}
