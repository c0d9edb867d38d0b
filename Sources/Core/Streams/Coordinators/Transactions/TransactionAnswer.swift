public import MartletModel

public enum TransactionAnswer: Sendable, Equatable {
    case initProducer(ProducerAnswer)
    case add(CoordinatorError?)
    case verify([PartitionResult])
    case end(ProducerAnswer)
    case markersWritten
    case describe(CoordinatorError?, TransactionRecord?)
    case list([ListedTransaction])
}

/// The producer ID and epoch to use from now on; both are `none` on error.
public struct ProducerAnswer: Sendable, Equatable {
    public var error: CoordinatorError?
    public var producer = ProducerID.none
    public var epoch = ProducerEpoch.none
}

public struct ListedTransaction: Sendable, Equatable {
    public var transactionalID: ByteSlice
    public var producer: ProducerID
    public var phase: TransactionPhase
}

/// An action that the caller must perform, in the order returned.
public enum TransactionEffect: Sendable, Equatable {
    case answer(CoordinatorWaiter, TransactionAnswer)

    /// Proposes a command to the Raft log.
    ///
    /// The caller reports `committed` once it is applied locally, or `refused` if it failed or its
    /// outcome is unknown.
    case propose(CoordinatorCommand, CoordinatorTicket)

    /// Writes markers, retrying until each is reported by `markersWritten`; deleted partitions
    /// count as written.
    case writeMarkers(TransactionMarkers)
}

/// A transaction's outcome and the partitions and groups that need its marker.
public struct TransactionMarkers: Sendable, Equatable {
    public var identity: ProducerIdentity
    public var isCommitted: Bool

    /// The epoch is above that of the transaction's records (KIP-890).
    public var raisesEpoch: Bool

    /// The decision's stamp, which keeps a late or duplicate marker from ending a later
    /// transaction.
    public var stamp: TransactionStamp
    public var partitions: [TopicPartition]
    public var groups: [ByteSlice]

    /// See `TransactionRecord.decidedAt`.
    public var decidedAt: Int64?
}
