internal import Synchronization

/// Writes records to any number of topics, from any number of tasks.
///
/// Retries never duplicate or reorder records: those that one task sends to one partition are stored in
/// that order. Make a producer with ``StreamsClient/makeProducer(_:)`` or ``StreamsClient/withProducer(_:_:)``.
public final class Producer: Sendable {
    let engine: ProducerEngine

    init(_ engine: ProducerEngine) { self.engine = engine }

    /// Writes a record, and waits until a majority of its partition's replicas has stored it.
    ///
    /// Concurrent calls share batches. To write many records from one task, use ``enqueue(_:)``.
    ///
    /// - Parameter record: The record to write.
    /// - Returns: Where the record was written.
    /// - Throws: ``MartletError`` if the record failed, or `CancellationError`, after which the record
    ///   may still be written.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> RecordMetadata {
        try await engine.send(record, transaction: nil)
    }

    /// Adds a record to a batch, and returns without waiting for the broker.
    ///
    /// It suspends only while the buffer is full, or to look up a topic. A later failure is reported by
    /// the returned value and by ``flush()``.
    ///
    /// - Parameter record: The record to write.
    /// - Returns: The record's pending result.
    /// - Throws: ``MartletError`` or `CancellationError` if the record was not accepted.
    @discardableResult
    public func enqueue(_ record: ProducerRecord) async throws -> Delivery {
        try await engine.append(
            engine.prepare(record),
            to: record.topic,
            AppendOptions(codec: engine.codec)
        )
    }

    /// Sends all records that were accepted so far, and waits for their results.
    ///
    /// If it returns, the records that this task and the tasks that it started have enqueued since its
    /// last flush are stored, or their own task's flush has failed. Other tasks' flushes do not matter.
    ///
    /// - Throws: A ``MartletError`` of those records, or possibly of another task's; or
    ///   `CancellationError`.
    public func flush() async throws { try await engine.flush() }

    /// Rejects further records, delivers those that were accepted, and closes the producer's connections.
    ///
    /// - Throws: The errors of ``flush()``, and the failure of any enqueued record that was reported
    ///   neither to this task nor to the one that enqueued it.
    public func close() async throws {
        engine.close()
        try await engine.flush()
        let failures = engine.state.withLock { $0.accumulator.taskFailures }
        if let error = failures.failure(unknownTo: .current) { throw error }
    }
}

extension StreamsClient {
    /// Makes a producer that ``run()`` runs until the client shuts down or the producer is closed.
    ///
    /// Keep it for the life of the application. Records wait until the client runs.
    ///
    /// - Parameter configuration: How the producer batches, buffers and retries.
    /// - Returns: The producer.
    /// - Throws: ``MartletError`` if the configuration is invalid or the client has shut down.
    public func makeProducer(_ configuration: ProducerConfiguration = .init()) throws -> Producer {
        let engine = try ProducerEngine(self, configuration)
        try adopt(engine)
        return Producer(engine)
    }

    /// Runs `body` with a producer, and then delivers the records that the producer has accepted.
    ///
    /// They are delivered even if `body` throws, unless the task is cancelled.
    ///
    /// - Parameters:
    ///   - configuration: How the producer batches, buffers and retries.
    ///   - body: Uses the producer.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`, or that of ``Producer/close()``.
    public func withProducer<Result>(
        _ configuration: ProducerConfiguration = .init(),
        _ body: (Producer) async throws -> Result
    ) async throws -> Result {
        let producer = Producer(try ProducerEngine(self, configuration))
        return try await producer.engine.whileRunning {
            let result = try await body(producer)
            try await producer.close()
            return result
        }
    }
}
