package import MartletClientCore
package import MartletKafkaWire
internal import NIOCore
internal import Synchronization

/// A producer for one topic as Martlet's own programs use it: it sums up results, and throws
/// `KafkaClientError`s.
///
/// Batches leave when they are full or flushed. A batch that the broker rejects is counted and does not
/// stop the writer; any other failure does.
package struct TopicWriter: Sendable {
    /// What a partition has stored.
    package struct Tally: Sendable {
        package var records = 0
        package var firstOffset: Int64 = -1
        package var lastOffset: Int64 = -1
    }

    /// How many records were rejected, and why the first of them were.
    package struct Refusal: Sendable {
        package var records = 0
        package var code: KafkaErrorCode
        package var reason: String
    }

    fileprivate final class Results: Sendable {
        let tallies = Mutex<[Int32: Tally]>([:])
        let refusal = Mutex<Refusal?>(nil)
        let failure = Mutex<MartletError?>(nil)

        func add(_ report: DeliveryReport) {
            switch report.result {
            case .success(let offset):
                tallies.withLock { tallies in
                    var tally = tallies[report.partition.partition] ?? Tally()
                    tally.records += report.recordCount
                    if offset >= 0 {
                        if tally.firstOffset < 0 { tally.firstOffset = offset }
                        tally.lastOffset = offset &+ Int64(report.recordCount) - 1
                    }
                    tallies[report.partition.partition] = tally
                }
            case .failure(let error):
                guard report.isRejection, let code = error.kafkaError?.code else {
                    return failure.withLock { $0 = $0 ?? error }
                }
                refusal.withLock { refusal in
                    refusal = refusal ?? Refusal(code: code, reason: error.message)
                    refusal?.records += report.recordCount
                }
            }
        }
    }

    fileprivate let engine: ProducerEngine
    fileprivate let topic: String
    fileprivate let results: Results

    /// By partition.
    package var tallies: [Int32: Tally] { results.tallies.withLock { $0 } }
    package var refusal: Refusal? { results.refusal.withLock { $0 } }

    /// Adds a record to a batch; waits while the buffer is full.
    package func send(_ record: ProducedRecord) async throws {
        try checkFailure()
        do {
            _ = try await engine.append(record, to: topic, AppendOptions(codec: engine.codec))
        } catch {
            throw error.kafkaCause
        }
    }

    /// Waits until every record has been stored or rejected.
    package func flush() async throws {
        try checkFailure()
        do {
            try await engine.flush()
        } catch {
            // `results` has all failures, and not only the first.
            guard error is MartletError else { throw error }
        }
        try checkFailure()
    }

    private func checkFailure() throws {
        guard let error = results.failure.withLock({ $0 }) else { return }
        switch error.kafkaError {
        // The last attempt's failure must not hide that an earlier one may have been stored.
        case .connectionFailed, .unreachable, .refused, .loginRequired:
            guard error.isOutcomeUnknown else { throw error.kafkaCause }
            throw KafkaClientError.refused(.networkException, error.description)
        default: throw error.kafkaCause
        }
    }
}

extension KafkaClient {
    /// Runs `body` with a writer, and drops the records that it has not flushed.
    ///
    /// The writer fails when nothing has been acknowledged for 30 seconds.
    package nonisolated func withWriter<Value>(
        to topic: String,
        compression: ProducerConfiguration.Compression = .none,
        _ body: (TopicWriter) async throws -> Value
    ) async throws -> Value {
        // A missing topic or permission is reported before any input is read.
        _ = try await topics.describeWhenLed(topic)
        let identity = try await persist { () async throws(KafkaClientError) in
            try await self.requestProducerIdentity()
        }
        let results = TopicWriter.Results()
        var configuration = ProducerConfiguration(compression: compression, linger: .seconds(3_600))
        configuration.deliveryTimeout = .seconds(30)
        configuration.extendsTimeoutOnProgress = true
        configuration.splitsBatches = false
        configuration.onDelivery = { results.add($0) }
        let engine = try ProducerEngine(StreamsClient(core: self), configuration)
        engine.update { $0.identity = identity }
        return try await engine.whileRunning {
            defer { engine.update { $0.stop(at: .now()) } }
            return try await body(TopicWriter(engine: engine, topic: topic, results: results))
        }
    }
}
