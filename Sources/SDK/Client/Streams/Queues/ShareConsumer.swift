internal import Logging
package import MartletClientCore
internal import MartletResilience
internal import ServiceLifecycle
internal import Tracing

/// A member of a share group (KIP-932), which uses topics as a work queue.
///
/// Each record is locked for one member at a time, and is delivered again until a member accepts or
/// rejects it. Delivery is at least once, and in no particular order.
public struct ShareConsumer: Sendable {
    let context: ShareContext

    /// The records that the consumer acquires, each of which must be acknowledged.
    ///
    /// The consumer fetches only while an iteration is waiting for a record.
    public var deliveries: ShareDeliveries { ShareDeliveries(context: context) }

    /// Runs `handler` for each record, until the consumer stops.
    ///
    /// A record is accepted if the handler returns and released if it throws or was cancelled, unless the
    /// handler has acknowledged it. The handler's errors are logged, and do not end the consumer.
    ///
    /// - Parameters:
    ///   - concurrency: How many records are processed at once.
    ///   - handler: Processes one record.
    /// - Throws: `CancellationError`, or the error that ended the consumer.
    public func process(
        concurrency: Int = 1,
        _ handler: @escaping @Sendable (ShareDelivery) async throws -> Void
    ) async throws {
        guard concurrency >= 1 else {
            throw MartletError(.invalidArgument, "concurrency must be at least 1")
        }
        try await withThrowingDiscardingTaskGroup { workers in
            for _ in 0..<concurrency {
                workers.addTask {
                    for try await delivery in deliveries { await handle(delivery, with: handler) }
                }
            }
        }
    }

    private func handle(
        _ delivery: ShareDelivery,
        with handler: (ShareDelivery) async throws -> Void
    ) async {
        let telemetry = context.client.telemetry
        let headers = delivery.record.headers.map {
            ($0.name, String(decoding: $0.value ?? [], as: UTF8.self))
        }
        let parent = telemetry.context(from: Dictionary(headers) { $1 })
        do {
            try await telemetry.measure("share_process", kind: .consumer, parent: parent) {
                try await handler(delivery)
            }
            // Cancellation may have cut the handler's work short.
            try Task.checkCancellation()
            delivery.accept()
        } catch {
            delivery.release()
            guard !Task.isCancelled else { return }
            context.logger.warning(
                "share consumer's handler failed",
                metadata: [
                    "record": "\(delivery.record)", "delivery_count": "\(delivery.deliveryCount)",
                    "error": "\(error)",
                ]
            )
        }
    }

    /// Waits for up to `limit` deliveries, which replaces `maxRecords` from now on; empty at their end.
    package func nextBatch(atMost limit: Int) async throws -> [ShareDelivery] {
        context.state.update { $0.maxRecords = limit }
        return try await context.nextDeliveries(atMost: limit)
    }

    /// Accepts, releases or rejects several deliveries, in one request to each broker.
    package func acknowledge(_ deliveries: [ShareDelivery], as type: AcknowledgeType) {
        context.acknowledge(deliveries.compactMap { $0.claimLock() }, as: type)
    }

    /// Waits until the cluster has answered all acknowledgements made so far.
    ///
    /// A record whose acceptance or rejection was confirmed is never delivered again.
    ///
    /// - Throws: ``MartletError`` with the code `acknowledgementFailed` if any acknowledgement since the
    ///   last commit, or one by this task or its children since its own last commit, was not confirmed.
    ///   The consumer carries on, and those records may be delivered again.
    public func commit() async throws {
        let last = context.state.read { $0.acknowledgementCount }
        try await context.state.wait { $0.hasAnswered(upTo: last) || $0.failure != nil }
        try context.state.update { state in
            let own = state.taskFailures.take(for: .current)
            if let failures = state.failedAcknowledgements.take() { throw MartletError(failures) }
            if let own { throw own }
            if let failure = state.failure, !state.hasAnswered(upTo: last) { throw failure }
        }
    }

    /// Ends the deliveries; records that were already returned can still be acknowledged.
    public func stop() { context.state.update { $0.stop() } }
}

extension MartletError.Code {
    /// A share consumer's acknowledgement was not confirmed, so the record may be delivered again.
    public static let acknowledgementFailed = Self("acknowledgement_failed")
}

extension MartletError {
    init(_ failures: FailedAcknowledgements) {
        let subject = failures.count == 1 ? "acknowledgement was" : "acknowledgements were"
        self.init(
            .acknowledgementFailed,
            "\(failures.count) \(subject) not confirmed: \(failures.firstReason)"
        )
    }
}

extension StreamsClient {
    /// Runs `body` with a member of a share group.
    ///
    /// A graceful shutdown ends the deliveries. When `body` returns, throws or is cancelled, the consumer
    /// sends its last acknowledgements, releases the other records and leaves the group.
    ///
    /// - Parameters:
    ///   - configuration: What to consume, and how.
    ///   - body: Uses the consumer, which is closed afterwards.
    /// - Returns: What `body` returns.
    /// - Throws: What `body` throws, or ``MartletError`` for an invalid configuration.
    public func withShareConsumer<Value>(
        _ configuration: ShareConsumerConfiguration,
        _ body: (ShareConsumer) async throws -> Value
    ) async throws -> Value {
        try checkOpen()
        try configuration.validate()
        let consumer = ShareConsumer(context: ShareContext(configuration, client: self))
        // Cancellation must not prevent the last acknowledgements, and does not reach an unstructured task.
        let background = Task { await Deadline.ignoringInherited { await consumer.context.run() } }
        var outcome: Result<Value, any Error> = .failure(CancellationError())
        do {
            try await withGracefulShutdownHandler {
                outcome = .success(try await body(consumer))
            } onGracefulShutdown: {
                consumer.stop()
            }
        } catch {
            outcome = .failure(error)
        }
        consumer.context.state.update { state in
            state.stop()
            state.isClosing = true
        }
        await background.value
        return try outcome.get()
    }
}

extension KafkaClient {
    /// Runs `body` with a share consumer for Martlet's own programs, which report `KafkaClientError`s.
    package nonisolated func withShareConsumer(
        _ configuration: ShareConsumerConfiguration,
        _ body: (ShareConsumer) async throws -> Void
    ) async throws {
        var configuration = configuration
        configuration.unavailabilityTimeout = .milliseconds(max(1, timeoutMilliseconds))
        do {
            try await StreamsClient(core: self).withShareConsumer(configuration, body)
        } catch {
            throw error.kafkaCause
        }
    }
}
