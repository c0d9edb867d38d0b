public import MartletModel

/// The reason why a partition rejected a command.
public enum PartitionRefusal: Error, Equatable, Sendable {
    /// The batch is invalid, which its proposer should have detected.
    case malformed(BatchError)

    /// The producer has a newer epoch: INVALID_PRODUCER_EPOCH (47).
    case producerFenced(current: ProducerEpoch)

    /// A batch before it is missing: OUT_OF_ORDER_SEQUENCE_NUMBER (45).
    case outOfOrderSequence(expected: Int32)

    /// The batch is a retry whose offset is no longer retained: DUPLICATE_SEQUENCE_NUMBER (46).
    case duplicateSequence

    /// A non-transactional batch arrived during a transaction: INVALID_TXN_STATE (48).
    case transactionExpected

    /// The transaction ended after the batch was verified: INVALID_TXN_STATE (48).
    case transactionEnded

    /// A later coordinator has written here: TRANSACTION_COORDINATOR_FENCED (52).
    case coordinatorFenced(current: Int32)

    /// `StreamLimits.producersMax` producers were recently active; the client may retry later.
    case tooManyProducers

    /// The limit on open or aborted transactions is reached; retriable once some end or are
    /// deleted.
    case tooManyTransactions

    /// An import is filling the partition: POLICY_VIOLATION (44).
    case readOnly

    /// The import has ended, or the partition has produced records: PRODUCER_FENCED (90).
    case importFinished

    /// An import write starts after the end offset, or one of its batches spans that offset:
    /// OUT_OF_ORDER_SEQUENCE_NUMBER (45).
    case importOutOfOrder

    /// The offset is outside the permitted range: OFFSET_OUT_OF_RANGE (1).
    case offsetOutOfRange(logStart: Offset, highWatermark: Offset)

    /// A `RemoteLogCommand` no longer fits the partition; the leader plans again.
    case remoteLogChanged

    /// The partition has reached `RecordLimits.producedOffsetMax`.
    case offsetsExhausted
}

public enum PartitionResponse: Sendable, Equatable {
    case appended(Appended)
    case markerWritten(MarkerWritten)
    case recordsDeleted(logStart: Offset)
    case configured
    case compacted(Compaction)
    case shared(Result<ShareOutcome, ShareRefusal>)
}

/// The offsets assigned to a batch; both ends are inclusive.
public struct Appended: Sendable, Equatable {
    public let baseOffset: Offset
    public let lastOffset: Offset

    /// The batch's largest timestamp, in Unix milliseconds.
    public let maxTimestamp: Int64

    /// Whether this was a retry, so that nothing was appended.
    public let isDuplicate: Bool

    public init(baseOffset: Offset, lastOffset: Offset, maxTimestamp: Int64, isDuplicate: Bool) {
        self.baseOffset = baseOffset
        self.lastOffset = lastOffset
        self.maxTimestamp = maxTimestamp
        self.isDuplicate = isDuplicate
    }
}

public struct MarkerWritten: Sendable, Equatable {
    public let offset: Offset

    /// Whether this was a retry, so that nothing was appended.
    public let isRepeated: Bool

    public init(offset: Offset, isRepeated: Bool) {
        self.offset = offset
        self.isRepeated = isRepeated
    }
}
