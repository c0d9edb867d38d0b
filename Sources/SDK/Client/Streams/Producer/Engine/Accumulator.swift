internal import DequeModule
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore

/// How one record is added to a batch.
struct AppendOptions {
    var codec: CompressionCodec

    /// Whether nobody has to wait for the result, so that a flush must report a failure.
    var isPipelined = true

    /// The number of the transaction that the record belongs to.
    var transaction: Int?
}

/// The records that a producer holds, from their acceptance to their outcome.
struct Accumulator {
    /// A batch whose outcome is yet to be announced, outside the producer's lock.
    struct Completion: Sendable {
        let result: BatchResult
        let outcome: BatchOutcome

        /// Nil if the batch was split.
        let report: DeliveryReport?
        let byteCount: Int
    }

    var table = TopicTable()

    /// The queues that may have batches; those that were served least recently come first.
    var active: [QueueID] = []
    private(set) var byteCount = 0

    /// The completions that the producer's task has not taken yet, and those that it took last.
    private var completions: [Completion] = []
    private var announced: [BatchResult] = []

    /// The failed batches of pipelined records, and how many of them flushes have reported.
    private(set) var failureCount = 0
    private var reportedCount = 0
    private var firstFailure: MartletError?
    private(set) var lastFailure: MartletError?
    private(set) var taskFailures = TaskFailures()

    private let partitioner: Partitioner
    private let linger: TimeAmount

    init(_ configuration: ProducerConfiguration) {
        partitioner = configuration.partitioner
        linger = TimeAmount(configuration.linger)
    }

    /// The queue for a record, or nil if its topic has no such partition.
    mutating func route(_ record: ProducedRecord, size: Int, to topic: Int) -> QueueID? {
        let count = table.topics[topic].partitionCount
        guard count > 0 else { return nil }
        if let partition = record.partition.map(Int.init) {
            return (0..<count).contains(partition)
                ? QueueID(topic: topic, partition: partition) : nil
        }
        if let key = record.key, let partition = partitioner.index(of: key, among: count) {
            return QueueID(topic: topic, partition: partition)
        }
        let sticky = QueueID(topic: topic, partition: table.topics[topic].stickyPartition)
        if hasRoom(for: size, in: sticky) { return sticky }
        // The batch is full, and must not linger because its partition gets no further record.
        table[sticky].closeBatch(at: .now())
        table.topics[topic].advanceStickyPartition()
        return QueueID(topic: topic, partition: table.topics[topic].stickyPartition)
    }

    private func hasRoom(for size: Int, in id: QueueID) -> Bool {
        guard let used = table[id].open?.records.byteCount else { return false }
        return used + size <= table.topics[id.topic].batchBytes
    }

    /// Encodes a record into its queue's open batch; `openedAt` is set if it began a new one.
    mutating func append(
        _ record: ProducedRecord,
        size: Int,
        to id: QueueID,
        _ options: AppendOptions,
        now: () -> NIODeadline
    ) -> (delivery: Delivery, openedAt: NIODeadline?) {
        var openedAt: NIODeadline?
        if !hasRoom(for: size, in: id) || table[id].open?.records.codec != options.codec {
            let now = now()
            table[id].closeBatch(at: now)
            table[id].openBatch(
                codec: options.codec,
                timestamp: record.timestamp,
                readyAt: now + linger
            )
            byteCount += table[id].open?.byteCount ?? 0
            if !exchange(&table[id].isActive, with: true) { active.append(id) }
            openedAt = now
        }
        guard
            let (delivery, added) = table[id].open?.append(record, isPipelined: options.isPipelined)
        else { preconditionFailure("a queue has no open batch after opening one") }
        byteCount += added
        return (delivery, openedAt)
    }

    /// Ends the lingering of all batches; they still accept records until they are sent.
    mutating func stopLingering(at now: NIODeadline) {
        for id in active {
            if let readyAt = table[id].open?.readyAt { table[id].open?.readyAt = min(readyAt, now) }
        }
    }

    mutating func removeIdleQueues() {
        var kept: [QueueID] = []
        for id in active {
            if table[id].isEmpty { table[id].isActive = false } else { kept.append(id) }
        }
        active = kept
    }

    /// Accounts for a batch that has left its queue.
    mutating func complete(
        _ batch: PartitionQueue.Batch,
        of id: QueueID,
        with result: Result<Int64, MartletError>,
        isRejection: Bool = false
    ) {
        let partition = table[id].partition
        let outcome: BatchOutcome
        switch result {
        case .success(let offset): outcome = .written(partition, baseOffset: offset)
        case .failure(let error):
            outcome = .failed(error)
            if !batch.enqueuers.isEmpty {
                if failureCount == reportedCount { firstFailure = error }
                failureCount += 1
                lastFailure = error
                taskFailures.add(error, for: batch.enqueuers)
            }
        }
        byteCount -= batch.byteCount
        let count = batch.records.count
        completions.append(
            Completion(
                result: batch.result,
                outcome: outcome,
                report: DeliveryReport(
                    partition: partition,
                    recordCount: count,
                    result: result,
                    isRejection: isRejection
                ),
                byteCount: batch.records.byteCount
            )
        )
    }

    /// Splits a batch that its topic rejected as too large, and makes later batches smaller.
    mutating func split(_ batch: PartitionQueue.Batch, of id: QueueID) {
        guard let (first, second) = table[id].split(batch.id) else { return }
        byteCount += first.byteCount + second.byteCount - batch.byteCount
        let half = max(1, batch.records.byteCount / 2)
        table.topics[id.topic].batchBytes = min(table.topics[id.topic].batchBytes, half)
        let outcome = BatchOutcome.split(first.result, count: first.records.count, second.result)
        completions.append(
            Completion(result: batch.result, outcome: outcome, report: nil, byteCount: 0)
        )
    }

    mutating func takeCompletions() -> [Completion] {
        announced = completions.map(\.result)
        return exchange(&completions, with: [])
    }

    /// The results that a flush waits for, and the mark to pass to `failure(since:)` afterwards.
    func outstanding() -> (results: [BatchResult], mark: Int) {
        var results = announced + completions.map(\.result)
        for id in active {
            results += table[id].closed.map(\.result)
            if let result = table[id].open?.result { results.append(result) }
        }
        return (results, reportedCount)
    }

    /// The current task's own failure, or else the first that had not been reported when its flush began.
    mutating func failure(since mark: Int) -> MartletError? {
        let own = taskFailures.take(for: .current)
        if reportedCount < failureCount { taskFailures.markReported(to: .current) }
        reportedCount = failureCount
        return own ?? (failureCount > mark ? firstFailure : nil)
    }

    mutating func dismissFailures() {
        reportedCount = failureCount
        taskFailures = TaskFailures()
    }
}

extension PartitionQueue.Batch {
    fileprivate mutating func append(
        _ record: ProducedRecord,
        isPipelined: Bool
    ) -> (Delivery, addedBytes: Int) {
        let (index, before) = (records.count, records.byteCount)
        records.append(record)
        if isPipelined, case let task = TaskID.current, enqueuers.last != task {
            enqueuers.append(task)
        }
        return (Delivery(batch: result, index: index), records.byteCount - before)
    }
}
