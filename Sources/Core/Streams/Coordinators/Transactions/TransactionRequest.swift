public import MartletModel

/// A coordinator request, which the front must already have authorized.
public enum TransactionRequest: Sendable, Equatable {
    case initProducer(InitProducerRequest)
    case add(AddToTransactionRequest)

    /// Checks, for a partition leader, that the partitions are in the transaction (KIP-890).
    case verify(ProducerIdentity, [TopicPartition])

    /// Checks that the group is in the transaction; the response is an `add`.
    case verifyOffsets(ProducerIdentity, group: ByteSlice)
    case end(EndTransactionRequest)

    /// Reports progress of a `writeMarkers` effect.
    case markersWritten(ProducerIdentity, partitions: [TopicPartition], groups: [ByteSlice])
    case describe(transactionalID: ByteSlice)
    case list(TransactionFilter)
}

/// The transactional ID, producer ID and epoch that a request claims.
public struct ProducerIdentity: Sendable, Equatable {
    public var transactionalID: ByteSlice
    public var producer: ProducerID
    public var epoch: ProducerEpoch

    public init(transactionalID: ByteSlice, producer: ProducerID, epoch: ProducerEpoch) {
        self.transactionalID = transactionalID
        self.producer = producer
        self.epoch = epoch
    }
}

public struct InitProducerRequest: Sendable, Equatable {
    /// The transactional ID, or nil for a producer that is only idempotent.
    public var transactionalID: ByteSlice?

    /// The transaction timeout in milliseconds.
    public var timeout: Int32

    /// The current ID of a recovering producer (version 3, KIP-360); otherwise `none`.
    public var producer: ProducerID
    public var epoch: ProducerEpoch

    public init(
        transactionalID: ByteSlice?,
        timeout: Int32,
        producer: ProducerID = .none,
        epoch: ProducerEpoch = .none
    ) {
        self.transactionalID = transactionalID
        self.timeout = timeout
        self.producer = producer
        self.epoch = epoch
    }
}

public struct AddToTransactionRequest: Sendable, Equatable {
    public var identity: ProducerIdentity
    public var partitions: [TopicPartition]
    public var groups: [ByteSlice]

    /// Whether every transaction bumps the producer epoch (KIP-890).
    public var raisesEpoch: Bool

    public init(
        identity: ProducerIdentity,
        partitions: [TopicPartition] = [],
        groups: [ByteSlice] = [],
        raisesEpoch: Bool
    ) {
        self.identity = identity
        self.partitions = partitions
        self.groups = groups
        self.raisesEpoch = raisesEpoch
    }
}

public struct EndTransactionRequest: Sendable, Equatable {
    public var identity: ProducerIdentity
    public var isCommitted: Bool

    /// EndTxn version 5 and later.
    public var raisesEpoch: Bool

    public init(identity: ProducerIdentity, isCommitted: Bool, raisesEpoch: Bool) {
        self.identity = identity
        self.isCommitted = isCommitted
        self.raisesEpoch = raisesEpoch
    }
}

/// The filters of ListTransactions; an empty filter matches everything.
public struct TransactionFilter: Sendable, Equatable {
    public var phases: [TransactionPhase]
    public var producerIDs: Set<ProducerID>

    /// The minimum running time in milliseconds, or −1 for no minimum.
    public var durationMin: Int64

    public init(
        phases: [TransactionPhase] = [],
        producers: Set<ProducerID> = [],
        durationMin: Int64 = -1
    ) {
        self.phases = phases
        producerIDs = producers
        self.durationMin = durationMin
    }
}
