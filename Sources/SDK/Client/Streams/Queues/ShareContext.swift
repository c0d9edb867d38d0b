internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletResilience

/// What the tasks of one share consumer have in common.
final class ShareContext: RetryContext {
    /// How often locks are checked for renewal and expiry; brokers allow no lock below a second.
    private static let lockCheckInterval = Duration.milliseconds(200)

    let configuration: ShareConsumerConfiguration
    let state: Monitor<ShareState>
    let client: StreamsClient
    let clock: ResilienceClock
    let logger: Logger
    let outages: PartitionOutages
    let memberID = ShareMembership.makeMemberID()

    private let deliveredRecords: Counter
    private let redeliveredRecords: Counter
    private let failedAcknowledgements: Counter

    init(_ configuration: ShareConsumerConfiguration, client: StreamsClient) {
        self.configuration = configuration
        state = Monitor(ShareState(configuration))
        outages = PartitionOutages(limit: configuration.unavailabilityTimeout)
        self.client = client
        clock = client.resilience.environment.clock
        var logger = client.configuration.logger
        logger[metadataKey: "group"] = .string(configuration.group)
        self.logger = logger
        let (telemetry, dimensions) = (client.telemetry, [("group", configuration.group)])
        deliveredRecords = telemetry.counter("share_consumer.records", dimensions)
        redeliveredRecords = telemetry.counter("share_consumer.redeliveries", dimensions)
        failedAcknowledgements = telemetry.counter("share_consumer.failed_acks", dimensions)
    }

    /// Runs the consumer until it closes; a task that fails ends the deliveries with its error.
    func run() async {
        let membership = ShareMembership(self)
        let (leaders, found) = AsyncStream.makeStream(of: Int32.self)
        await withDiscardingTaskGroup { helpers in
            helpers.addTask { await self.failing { try await membership.sendHeartbeats() } }
            helpers.addTask { await self.failing { try await self.keepLocks() } }
            helpers.addTask {
                await self.failing { try await ShareLeaderTracker(self).run { found.yield($0) } }
            }
            helpers.addTask {
                try? await self.state.wait { $0.isClosing }
                found.finish()
            }
            // Sessions end by themselves: cancelling one would lose its last acknowledgements.
            await withDiscardingTaskGroup { sessions in
                for await node in leaders {
                    sessions.addTask {
                        var session = ShareSession(node: node, self)
                        await self.failing { try await session.run() }
                    }
                }
            }
            helpers.cancelAll()
        }
        state.update { $0.failure = $0.failure ?? MartletError(.closed, "the consumer is closed") }
        await membership.leave()
    }

    private func failing(_ work: () async throws -> Void) async {
        do {
            try await work()
        } catch {
            if !Task.isCancelled { state.update { $0.failure = $0.failure ?? error } }
        }
    }

    private func keepLocks() async throws {
        while true {
            try await state.wait { $0.holdsLocks }
            try await clock.sleep(for: Self.lockCheckInterval)
            let now = clock.now
            state.update { $0.maintainLocks(at: now) }
        }
    }

    /// Returns the next acquired records, and has the sessions fetch while there is none; empty at the end.
    func nextDeliveries(atMost limit: Int) async throws -> [ShareDelivery] {
        while true {
            try Task.checkCancellation()
            let now = clock.now
            let (records, isStopping) = try state.update { state in
                (try state.takeRecords(atMost: limit, at: now), state.isStopping)
            }
            if !records.isEmpty {
                deliveredRecords.increment(by: records.count)
                let redelivered = records.count { $0.deliveryCount > 1 }
                if redelivered > 0 { redeliveredRecords.increment(by: redelivered) }
                return records.map { ShareDelivery($0, self) }
            }
            guard !isStopping else { return [] }
            try await awaitRecords()
        }
    }

    private func awaitRecords() async throws {
        state.update { $0.waitingTakers += 1 }
        defer { state.update { $0.waitingTakers -= 1 } }
        guard let timeout = configuration.idleTimeout else {
            return try await state.wait { $0.wakesTakers }
        }
        try await state.wait { $0.wakesTakers || $0.isDrained }
        try await state.wait(atMost: timeout, on: clock) { $0.wakesTakers }
        state.update { if !$0.wakesTakers, $0.isDrained { $0.stop() } }
    }

    func acknowledge(_ locks: [RecordLock.ID], as type: AcknowledgeType) {
        let now = clock.now
        let lostCount = state.update { $0.acknowledge(locks, as: type, at: now) }
        guard lostCount > 0, type != .renew else { return }
        reportFailure(of: lostCount, "the record's lock was lost", by: .current)
    }

    /// Records acknowledgements that were not confirmed, for the next commit.
    ///
    /// Without `task`, they could be those of any task that awaits an answer.
    func reportFailure(of count: Int, _ reason: String, by task: TaskID? = nil) {
        guard count > 0 else { return }
        let error = MartletError(FailedAcknowledgements(count: count, firstReason: reason))
        let isFirst = state.update { state in
            let tasks = task.map { [$0] } ?? Array(state.unanswered.keys)
            state.taskFailures.add(error, for: tasks)
            let earlier = state.failedAcknowledgements
            state.failedAcknowledgements = FailedAcknowledgements(
                count: (earlier?.count ?? 0) + count,
                firstReason: earlier?.firstReason ?? reason
            )
            return earlier == nil
        }
        failedAcknowledgements.increment(by: count)
        logger.log(
            level: isFirst ? .warning : .debug,
            "acknowledgements were not confirmed, so their records may be delivered again",
            metadata: ["count": "\(count)", "error": "\(reason)"]
        )
    }
}
