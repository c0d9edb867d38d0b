internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience
internal import NIOCore
internal import NIOPosix
internal import Synchronization
internal import Tracing

#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Performs the I/O that a `ProducerState` asks for.
///
/// A caller encodes its record into a batch under one lock, and wakes the engine's task once per batch.
final class ProducerEngine: Sendable {
    let state: Mutex<ProducerState>
    let codec: CompressionCodec
    let telemetry: ClientTelemetry
    let logger: Logger
    private let core: KafkaClient
    private let configuration: ProducerConfiguration

    /// Nil unless the producer is transactional.
    private let coordinator: TransactionCoordinatorClient?
    private let signals = AsyncStream.makeStream(
        of: Void.self,
        bufferingPolicy: .bufferingNewest(1)
    )
    private let metrics: (records: Counter, bytes: Counter, failures: Counter, retries: Counter)
    private let buffered: Meter

    init(
        _ client: StreamsClient,
        _ configuration: ProducerConfiguration,
        coordinator: TransactionCoordinatorClient? = nil
    ) throws {
        try configuration.validate()
        try client.checkOpen()
        let retry = coordinator?.retry ?? RetryControl(configuration, client.resilience.environment)
        state = Mutex(
            ProducerState(configuration, isTransactional: coordinator != nil, retry: retry)
        )
        codec = configuration.compression.codec
        core = client.core
        logger = client.configuration.logger
        telemetry = client.telemetry
        self.configuration = configuration
        self.coordinator = coordinator
        metrics = (
            telemetry.counter("producer.records"), telemetry.counter("producer.bytes"),
            telemetry.counter("producer.failed_records"), telemetry.counter("producer.retries")
        )
        buffered = Meter(
            label: "martlet.client.producer.buffered_bytes",
            dimensions: [("api", "streams")],
            factory: client.configuration.metrics ?? MetricsSystem.factory
        )
    }

    /// Changes the state, and has the engine's task look at it.
    func update<Value: Sendable>(_ change: (inout ProducerState) throws -> Value) rethrows -> Value
    {
        defer { signals.continuation.yield() }
        return try state.withLock { try change(&$0) }
    }

    /// Adds the time and the current trace context to a record.
    func prepare(_ record: ProducerRecord) throws(MartletError) -> ProducedRecord {
        let timestamp = record.timestamp ?? Date().milliseconds
        guard timestamp >= 0 else {
            throw MartletError(.invalidArgument, "a record's timestamp must not be negative")
        }
        var prepared = ProducedRecord(
            key: record.key.map { ByteSlice($0) },
            value: record.value.map { ByteSlice($0) },
            timestamp: timestamp,
            partition: record.partition
        )
        let trace = telemetry.traceHeaders()
        for header in record.headers where trace[header.name] == nil {
            prepared.headers.append((ByteSlice(header.name), header.value.map { ByteSlice($0) }))
        }
        for (name, value) in trace { prepared.headers.append((ByteSlice(name), ByteSlice(value))) }
        return prepared
    }

    func append(
        _ record: ProducedRecord,
        to topic: String,
        _ options: AppendOptions
    ) async throws -> Delivery {
        var hasLookedUp = false
        while true {
            try Task.checkCancellation()
            let step = try state.withLock {
                try $0.append(record, to: topic, options, hasLookedUp: hasLookedUp) { .now() }
            }
            if case .accepted(let delivery, beganBatch: false) = step { return delivery }
            signals.continuation.yield()
            switch step {
            case .accepted(let delivery, _):
                // A loop that only enqueues would otherwise starve the engine's task on one core.
                if options.isPipelined { await Task.yield() }
                return delivery
            case .waitForRoom(let room): try await room.wait()
            case .waitForMetadata(let lookup):
                if let error = try await lookup.wait() { throw error }
                hasLookedUp = true
            }
        }
    }

    func send(_ record: ProducerRecord, transaction: Int?) async throws -> RecordMetadata {
        let attributes = ["messaging.system": "kafka", "messaging.destination.name": record.topic]
        return try await telemetry.measure("send", kind: .producer, attributes: attributes) {
            let options = AppendOptions(codec: codec, isPipelined: false, transaction: transaction)
            return try await failing(transaction) {
                try await append(prepare(record), to: record.topic, options)
            }.result()
        }
    }

    /// Fails the transaction if `accept` throws, so that it cannot commit without the record.
    func failing(
        _ transaction: Int?,
        unless accept: () async throws -> Delivery
    ) async throws -> Delivery {
        do {
            return try await accept()
        } catch {
            guard let transaction else { throw error }
            let failure =
                (error as? MartletError)?.endingTransaction
                ?? MartletError(
                    .transactionAborted,
                    "a record was cancelled before it was accepted"
                )
            update { $0.fail(transaction: transaction, with: failure) }
            throw error
        }
    }

    func flush() async throws {
        var (results, mark) = update { state in
            state.accumulator.stopLingering(at: .now())
            return state.accumulator.outstanding()
        }
        while let result = results.popLast() {
            if case .split(let first, _, let second) = try await result.wait() {
                results += [first, second]
            }
        }
        if let error = state.withLock({ $0.accumulator.failure(since: mark) }) { throw error }
    }

    func isOpen(transaction number: Int) -> Bool {
        state.withLock { $0.transaction?.number == number }
    }

    /// Waits until `isPending` is false after a response, or the engine is closed.
    func wait(while isPending: (ProducerState) -> Bool) async throws {
        while let progress = state.withLock({ state -> Promise<Void>? in
            state.phase == .running && isPending(state) ? state.nextProgress() : nil
        }) {
            try await progress.wait()
        }
    }

    /// Rejects further records; `run()` returns once the others have their results.
    func close() { update { $0.close(at: .now()) } }

    /// Fails all records; it must not be called while `run()` polls.
    func stop() {
        announce(
            state.withLock { state in
                state.stop(at: .now())
                return state.poll(at: .now())
            }
        )
    }

    /// Runs the engine during `body`, and until it has delivered the remaining records.
    func whileRunning<Value>(_ body: () async throws -> Value) async throws -> Value {
        async let running: Void = run()
        do {
            let value = try await body()
            close()
            await running
            return value
        } catch {
            close()
            await running
            throw error
        }
    }

    /// Sends records until the engine is closed and empty, or the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            var senders: [Int32: BrokerSender] = [:]
            var timer: (deadline: NIODeadline, task: Scheduled<Void>)?
            var bufferedBytes = 0
            for await _ in signals.stream where !Task.isCancelled {
                let now = NIODeadline.now()
                let plan = state.withLock { $0.poll(at: now) }
                start(plan, &senders, in: &group)
                announce(plan)
                noteBuffered(
                    plan.bufferedBytes - exchange(&bufferedBytes, with: plan.bufferedBytes)
                )
                if plan.isFinished { break }
                // A timer that fires too early costs less than replacing it after every poll.
                if let timer, timer.deadline > now, timer.deadline <= plan.deadline { continue }
                timer.take()?.task.cancel()
                guard plan.deadline != .distantFuture else { continue }
                let task = loop.scheduleTask(deadline: plan.deadline) { [signals] in
                    _ = signals.continuation.yield()
                }
                timer = (plan.deadline, task)
            }
            timer?.task.cancel()
            noteBuffered(-bufferedBytes)
            stop()
            group.cancelAll()
        }
    }

    /// Adjusts a meter that all producers share.
    private func noteBuffered(_ change: Int) {
        if change > 0 { buffered.increment(by: Double(change)) }
        if change < 0 { buffered.decrement(by: Double(-change)) }
    }

    private func start(
        _ plan: ProducerPlan,
        _ senders: inout [Int32: BrokerSender],
        in group: inout DiscardingTaskGroup
    ) {
        for call in plan.calls {
            if senders[call.node] == nil {
                let sender = makeSender(to: call.node)
                senders[call.node] = sender
                group.addTask { await sender.run() }
            }
            if call.isRetry { metrics.retries.increment() }
            senders[call.node]?.submit(call)
        }
        for sender in plan.disconnect.compactMap({ senders[$0] }) {
            group.addTask { await sender.disconnect() }
        }
        if let (topics, node) = plan.metadata {
            group.addTask { [switchesBroker = plan.switchesBroker] in
                if switchesBroker { await self.core.switchDefaultBroker() }
                await self.describe(topics, at: node)
            }
        }
        if plan.requestsIdentity { group.addTask { await self.requestIdentity() } }
        if let addition = plan.addition { group.addTask { await self.add(addition) } }
    }

    private func announce(_ plan: ProducerPlan) {
        for completion in plan.completions {
            if let report = completion.report {
                switch report.result {
                case .success:
                    metrics.records.increment(by: report.recordCount)
                    metrics.bytes.increment(by: completion.byteCount)
                case .failure(let error):
                    metrics.failures.increment(by: report.recordCount)
                    logger.warning(
                        "records were not delivered",
                        metadata: [
                            "partition": "\(report.partition)", "records": "\(report.recordCount)",
                            "error": "\(error)",
                        ]
                    )
                }
                configuration.onDelivery?(report)
            }
            completion.result.fulfill(completion.outcome)
        }
        for wakeUp in plan.wakeUps { wakeUp() }
    }

    private func makeSender(to node: Int32) -> BrokerSender {
        BrokerSender(
            core,
            node: node,
            transactionalID: coordinator?.transactionalID,
            isShared: configuration.sharesConnections
        ) { call, result in
            let outcomes = call.outcomes(result)
            if let error = outcomes.lazy.compactMap(\.error).first {
                self.logger.debug(
                    "a produce request failed",
                    metadata: ["broker": "\(node)", "error": "\(error)"]
                )
            }
            let throttle = TimeAmount.milliseconds(Int64((try? result.get().throttleTimeMs) ?? 0))
            self.update { $0.receive(outcomes, of: call, throttle: throttle, at: .now()) }
        }
    }

    private func describe(_ topics: [String], at node: Int32?) async {
        let result: Result<MetadataResponse, MartletError>
        do throws(KafkaClientError) {
            result = .success(try await core.metadata(of: topics, at: node))
        } catch {
            result = .failure(MartletError(kafka: error))
        }
        update { $0.receive(metadata: result, at: .now()) }
    }

    private func requestIdentity() async {
        let result: Result<ProducerIdentity, MartletError>
        do throws(KafkaClientError) {
            result = .success(try await core.requestProducerIdentity())
        } catch {
            if error.code != nil { await core.switchDefaultBroker() }
            result = .failure(MartletError(kafka: error))
        }
        update { $0.receive(identity: result, at: .now()) }
    }

    private func add(_ addition: PartitionAddition) async {
        do {
            try await coordinator?.add(addition) { isOpen(transaction: addition.transaction) }
            update { $0.receive(addition, error: nil) }
        } catch {
            update { $0.receive(addition, error: error as? MartletError ?? .clientClosed) }
        }
    }
}

extension KafkaClient {
    /// Asks once for the ID of an idempotent producer.
    nonisolated func requestProducerIdentity() async throws(KafkaClientError) -> ProducerIdentity {
        let (id, epoch) = try await IdempotentProducer(self).requestID()
        return ProducerIdentity(id: id, epoch: epoch)
    }
}
