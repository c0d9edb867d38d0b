internal import DequeModule
internal import MartletClientCore
internal import MartletKafkaWire
internal import NIOCore

/// Everything that a producer decides, without I/O.
///
/// Callers append records, the producer's task asks `poll(at:)` what to send, and responses come
/// back through the `receive` methods.
struct ProducerState {
    enum Append {
        /// `beganBatch` says that the producer's task has something new to send or to time.
        case accepted(Delivery, beganBatch: Bool)
        case waitForRoom(Promise<Void>)
        case waitForMetadata(Promise<MartletError?>)
    }

    enum Phase { case running, closing, stopped }

    /// The requests in flight to one broker.
    struct Node {
        var sendTimes = Deque<NIODeadline>()
        var nextStallCheck = NIODeadline.distantPast
        var isDisconnecting = false

        func isStalled(at now: NIODeadline) -> Bool {
            sendTimes.first.map { $0 + ProducerLimits.stallTime <= now } ?? false
        }
    }

    /// The open transaction.
    struct Transaction {
        let number: Int

        /// Whether partitions must be added with AddPartitionsToTxn, as before KIP-890.
        let addsPartitions: Bool
        var added: Set<QueueID> = []
        var isAdding = false

        /// Whether it has records or offsets, so that it must be ended at the coordinator.
        var isUsed = false
        var isEnding = false

        /// Why it can no longer commit.
        var error: MartletError?
    }

    let configuration: ProducerConfiguration
    let isTransactional: Bool
    let retry: RetryControl
    var accumulator: Accumulator
    var metadata = MetadataRefresher()
    var nodes: [Int32: Node] = [:]
    var brokers: [Int32] = []
    var transaction: Transaction?

    /// The unfinished calls that add partitions or offsets to a transaction, even to one that has ended.
    var additionsInFlight = 0
    private(set) var phase = Phase.running

    /// The identity for queues that have none, and the state of the request for one.
    var identity: ProducerIdentity?
    var identityRequest = (isInFlight: false, notBefore: NIODeadline.distantPast, failures: 0)

    /// The time of the last acknowledgement, plus the throttle time that came with it.
    var lastProgress = NIODeadline.distantPast

    /// Fulfilled after the next response or failure, which may free memory.
    private var progress: Promise<Void>?

    /// The wake-ups that the producer's task is to perform, outside the lock.
    var wakeUps: [@Sendable () -> Void] = []

    init(_ configuration: ProducerConfiguration, isTransactional: Bool, retry: RetryControl) {
        self.configuration = configuration
        self.isTransactional = isTransactional
        self.retry = retry
        accumulator = Accumulator(configuration)
    }

    var deliveryTimeout: TimeAmount { TimeAmount(configuration.deliveryTimeout) }

    /// Accepts a record, or says what to wait for; `hasLookedUp` if the caller has waited for metadata.
    mutating func append(
        _ record: ProducedRecord,
        to name: String,
        _ options: AppendOptions,
        hasLookedUp: Bool,
        now: () -> NIODeadline
    ) throws(MartletError) -> Append {
        guard phase == .running else { throw MartletError(.closed, "the producer is closed") }
        if let number = options.transaction { try checkTransaction(number) }
        let size = record.byteCount
        guard size <= ProducerLimits.recordBytesMax else {
            let limit = ProducerLimits.recordBytesMax
            throw MartletError(.invalidArgument, "a record must not exceed \(limit) bytes")
        }
        guard accumulator.byteCount < configuration.bufferBytes else {
            accumulator.stopLingering(at: now())
            return .waitForRoom(nextProgress())
        }
        let topic = accumulator.table.index(of: name)
        guard let topic, let id = accumulator.route(record, size: size, to: topic) else {
            let count = topic.map { accumulator.table.topics[$0].partitionCount } ?? 0
            if hasLookedUp, count > 0 {
                throw Self.noPartition(record.partition ?? 0, of: name, count: count)
            }
            return .waitForMetadata(try lookUp(name, isNew: topic == nil, at: now()))
        }
        let (delivery, openedAt) = accumulator.append(record, size: size, to: id, options, now: now)
        if let openedAt {
            transaction?.isUsed = true
            if accumulator.table.topics[topic].refreshAt <= openedAt { metadata.markStale(name) }
        }
        return .accepted(delivery, beganBatch: openedAt != nil)
    }

    private mutating func lookUp(
        _ name: String,
        isNew: Bool,
        at now: NIODeadline
    ) throws(MartletError) -> Promise<MartletError?> {
        try MartletError.validate(name: name, of: "topic")
        let count = accumulator.table.topics.count + metadata.lookups.count
        guard !isNew || metadata.lookups[name] != nil || count < ProducerLimits.topicsMax else {
            let message = "a producer can write to \(ProducerLimits.topicsMax) topics: make another"
            throw MartletError(.resourceExhausted, message)
        }
        return metadata.lookUp(name, until: now + deliveryTimeout)
    }

    static func noPartition(_ partition: Int32, of topic: String, count: Int) -> MartletError {
        let message = "topic '\(topic)' has no partition \(partition), only 0 to \(count - 1)"
        return MartletError(kafka: .refused(.unknownTopicOrPartition, message))
    }

    mutating func nextProgress() -> Promise<Void> {
        let promise = progress ?? Promise()
        progress = promise
        return promise
    }

    mutating func noteProgress() {
        if let promise = progress.take() { wakeUps.append { promise.fulfill(()) } }
    }

    mutating func complete(_ lookup: MetadataRefresher.Lookup?, with error: MartletError?) {
        if let result = lookup?.result { wakeUps.append { result.fulfill(error) } }
    }

    /// Rejects further records, and lets the producer's task end once the buffer is empty.
    mutating func close(at now: NIODeadline) {
        guard phase == .running else { return }
        phase = .closing
        accumulator.stopLingering(at: now)
        noteProgress()
        for name in metadata.lookups.keys { complete(metadata.abandon(name), with: nil) }
    }

    /// Fails all records.
    mutating func stop(at now: NIODeadline) {
        close(at: now)
        phase = .stopped
        failAll(with: MartletError(.closed, "the producer stopped before the record was delivered"))
        noteProgress()
    }

    mutating func failAll(with error: MartletError) {
        for id in accumulator.active { failAll(in: id, with: error) }
    }

    mutating func failAll(in id: QueueID, with error: MartletError) {
        while let batch = accumulator.table[id].removeOldest() { fail(batch, of: id, with: error) }
    }

    /// Fails a batch that has left its queue, and with it the open transaction.
    mutating func fail(
        _ batch: PartitionQueue.Batch,
        of id: QueueID,
        with error: MartletError,
        isRejection: Bool = false
    ) {
        var error = error
        error.isOutcomeUnknown = batch.mayBeWritten || batch.isInFlight
        if error.isOutcomeUnknown { error.wasSent = true }
        if isTransactional { error = transaction?.error ?? error.endingTransaction }
        accumulator.complete(batch, of: id, with: .failure(error), isRejection: isRejection)
        noteProgress()
        // Not recursively: `poll(at:)` fails the transaction's other batches.
        transaction?.error = error
    }

    /// Whether a request is unanswered that could still write to a transaction, or open one.
    var awaitsResponses: Bool {
        additionsInFlight > 0 || nodes.values.contains { !$0.sendTimes.isEmpty }
    }

    /// Notes the end of a call that `additionsInFlight` counts; an error fails its transaction.
    mutating func endAddition(to number: Int, error: MartletError?) {
        additionsInFlight -= 1
        noteProgress()
        if let error { fail(transaction: number, with: error) }
    }

    /// Keeps a transaction from committing, if it is still open.
    mutating func fail(transaction number: Int, with error: MartletError) {
        guard transaction?.number == number, transaction?.error == nil else { return }
        transaction?.error = error
    }

    func checkTransaction(_ number: Int) throws(MartletError) {
        guard transaction?.number == number, transaction?.isEnding == false else {
            throw MartletError(.closed, "the transaction has ended")
        }
        if let error = transaction?.error { throw error }
    }

    /// Opens a transaction; a new identity restarts all sequence numbers.
    mutating func begin(_ transaction: Transaction, as identity: ProducerIdentity) {
        self.transaction = transaction
        accumulator.dismissFailures()
        guard exchange(&self.identity, with: identity) != identity else { return }
        for topic in accumulator.table.topics.indices {
            for partition in accumulator.table.topics[topic].queues.indices {
                accumulator.table[QueueID(topic: topic, partition: partition)].restart(as: nil)
            }
        }
    }
}

extension MartletError {
    /// This error as the reason why a transaction cannot commit, so that nothing was applied.
    ///
    /// Whether the producer was fenced, or its transaction timed out, shows when it aborts.
    var endingTransaction: MartletError {
        var error = self
        error.isOutcomeUnknown = false
        let recoverable: [KafkaErrorCode] = [
            .producerFenced, .invalidProducerEpoch, .invalidTxnState, .invalidProducerIDMapping,
            .transactionAbortable, .outOfOrderSequenceNumber, .unknownProducerID,
            .illegalGeneration,
            .unknownMemberID, .rebalanceInProgress, .staleMemberEpoch, .fencedMemberEpoch,
        ]
        if let code = kafkaError?.code, recoverable.contains(code) {
            error.code = .transactionAborted
            error.isRetryable = true
        }
        return error
    }
}
