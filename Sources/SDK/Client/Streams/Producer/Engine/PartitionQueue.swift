internal import DequeModule
internal import MartletClientCore
internal import MartletModel
internal import NIOCore

/// One partition's unacknowledged batches and sequence numbers, without I/O.
///
/// A broker accepts a producer's batches only in sequence, and recognizes retries of the last five.
/// - Up to five batches are in flight, all to one broker. After a failure the queue waits for their
///   responses, and then resends one at a time with the same sequence numbers.
/// - A batch goes alone unless another was acknowledged recently, because a broker that does not know
///   the producer accepts any sequence number.
/// - A batch that fails for good may leave a gap. The broker reports it by rejecting the next batch, which
///   proves that no later one was written, so they are all renumbered under a new epoch (KIP-360).
struct PartitionQueue {
    struct Batch {
        var id: Int
        var records: EncodedRecords
        var result = BatchResult()

        /// When the batch stops lingering; the delivery timeout counts from here.
        var readyAt: NIODeadline

        /// The tasks that have pipelined records in it, whose flushes must report its failure.
        var enqueuers: [TaskID] = []

        /// Whether an attempt has ended without showing that the batch was not written.
        var mayBeWritten = false
        var sequence: Int32?
        var isInFlight = false

        /// Whether no earlier batch was outstanding when it was last sent.
        var wasSentFirst = false

        /// What it counts for in the buffer.
        var byteCount: Int { records.byteCount + ProducerLimits.batchOverheadBytes }
    }

    let partition: TopicPartition

    /// The leader's node ID, or -1.
    var leader: Int32 = -1
    var leaderEpoch: Int32 = -1

    /// Whether the queue is in the accumulator's list of those with work.
    var isActive = false

    /// The last batch, while it accepts records.
    var open: Batch?
    private(set) var closed = Deque<Batch>()

    /// The requests without a response, including those for batches that have since failed.
    private(set) var inFlightCount = 0
    private(set) var inFlightNode: Int32 = -1

    /// The failed attempts since the last acknowledgement, and the error of the last one.
    private(set) var failures = 0
    var lastError: MartletError?
    var retryAt = NIODeadline.distantPast

    /// Whether the next attempt must be allowed by the retry budget.
    private(set) var needsBudget = false

    /// Nil until the first batch is sent, and when the epochs of the producer ID are used up.
    private(set) var identity: ProducerIdentity?
    private(set) var exhaustedID: Int64?
    private var nextSequence: Int32 = 0
    private var lastAcknowledgement: NIODeadline?
    private var isRecovering = false
    private var hasGap = false
    private var lastID = 0
    private var lastBatchBytes = 0

    init(_ partition: TopicPartition) { self.partition = partition }

    var isEmpty: Bool { open == nil && closed.isEmpty }

    /// When the oldest batch stopped lingering, or will.
    var oldestReadyAt: NIODeadline? { closed.isEmpty ? open?.readyAt : closed[0].readyAt }

    mutating func openBatch(codec: CompressionCodec, timestamp: Int64, readyAt: NIODeadline) {
        lastID += 1
        // Batches of one partition tend to have similar sizes.
        let records = EncodedRecords(
            codec: codec,
            baseTimestamp: timestamp,
            capacity: lastBatchBytes
        )
        open = Batch(id: lastID, records: records, readyAt: readyAt)
    }

    mutating func closeBatch(at now: NIODeadline) {
        guard var batch = open.take() else { return }
        batch.readyAt = min(batch.readyAt, now)
        lastBatchBytes = batch.records.byteCount
        closed.append(batch)
    }

    /// When the next batch may be sent, and whether it could go earlier along with others.
    ///
    /// Nil if there is none, or if it must wait for a response.
    func nextSend(at now: NIODeadline) -> (time: NIODeadline, isLingering: Bool)? {
        if inFlightCount > 0 {
            guard !isRecovering, inFlightNode == leader, inFlightCount < ProducerLimits.inFlightMax,
                let lastAcknowledgement,
                now < lastAcknowledgement + ProducerLimits.producerStateLifetime
            else { return nil }
        }
        if closed.contains(where: { !$0.isInFlight }) { return (retryAt, false) }
        return open.map { (max($0.readyAt, retryAt), retryAt <= now) }
    }

    /// Marks the next batch as in flight; `current` applies if the queue has no identity yet.
    mutating func send(
        as current: ProducerIdentity?,
        at now: NIODeadline
    ) -> (batch: Batch, identity: ProducerIdentity)? {
        guard let identity = identity ?? current else { return nil }
        self.identity = identity
        if closed.allSatisfy(\.isInFlight) { closeBatch(at: now) }
        guard let index = closed.firstIndex(where: { !$0.isInFlight }) else { return nil }
        if closed[index].sequence == nil {
            closed[index].sequence = nextSequence
            nextSequence = nextSequence.sequence(after: Int32(closed[index].records.count))
        }
        closed[index].isInFlight = true
        closed[index].wasSentFirst = inFlightCount == 0
        inFlightCount += 1
        inFlightNode = leader
        needsBudget = false
        return (closed[index], identity)
    }

    /// Notes the end of an attempt, and returns its batch unless that has failed meanwhile.
    ///
    /// The caller then decides the batch's fate, and calls `settle()`.
    mutating func endAttempt(of id: Int, mayBeWritten: Bool) -> Batch? {
        inFlightCount -= 1
        guard let index = index(of: id) else { return nil }
        closed[index].isInFlight = false
        if mayBeWritten { closed[index].mayBeWritten = true }
        return closed[index]
    }

    mutating func acknowledge(_ id: Int, at now: NIODeadline) {
        if let index = index(of: id) { closed.remove(at: index) }
        lastAcknowledgement = now
        failures = 0
        lastError = nil
    }

    /// Keeps the batch for another attempt.
    mutating func retry(at time: NIODeadline, after error: MartletError, needsBudget: Bool) {
        // The other batches in flight fail for the same reason.
        if inFlightCount == 0 { failures += 1 }
        isRecovering = true
        retryAt = max(retryAt, time)
        lastError = error
        if needsBudget { self.needsBudget = true }
    }

    /// Notes that the broker expects another sequence number than that of the oldest batch.
    mutating func noteGap() { hasGap = true }

    /// Notes that the partition may no longer know the producer.
    mutating func forgetAcknowledgement() { lastAcknowledgement = nil }

    /// Removes a batch that failed for good.
    mutating func remove(_ id: Int) {
        if let index = index(of: id) { closed.remove(at: index) }
        isRecovering = true
    }

    /// Removes the oldest batch, which has failed for good, even if it is in flight.
    mutating func removeOldest() -> Batch? {
        isRecovering = true
        defer { settle() }
        return closed.popFirst() ?? open.take()
    }

    /// Replaces a batch by its halves, which take over its sequence numbers.
    mutating func split(_ id: Int) -> (Batch, Batch)? {
        guard let index = index(of: id) else { return nil }
        var (first, second) = (closed[index], closed[index])
        (first.records, second.records) = closed[index].records.halves()
        (first.result, second.result) = (BatchResult(), BatchResult())
        lastID += 1
        second.id = lastID
        second.sequence = first.sequence?.sequence(after: Int32(first.records.count))
        closed[index] = first
        closed.insert(second, at: index + 1)
        isRecovering = true
        return (first, second)
    }

    /// Starts a new epoch after a gap, and ends the recovery, once nothing is in flight.
    mutating func settle() {
        guard inFlightCount == 0 else { return }
        if hasGap, let old = identity {
            restart(as: old.epoch < .max ? ProducerIdentity(id: old.id, epoch: old.epoch + 1) : nil)
            if identity == nil { exhaustedID = old.id }
        }
        if closed.first?.sequence == nil { isRecovering = false }
    }

    /// Numbers all batches from 0 again, under this identity or else the producer's current one.
    mutating func restart(as identity: ProducerIdentity?) {
        self.identity = identity
        nextSequence = 0
        lastAcknowledgement = nil
        hasGap = false
        for index in closed.indices { closed[index].sequence = nil }
    }

    private func index(of id: Int) -> Int? { closed.firstIndex { $0.id == id } }
}
