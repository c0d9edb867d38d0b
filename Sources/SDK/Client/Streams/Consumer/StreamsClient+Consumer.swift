internal import Logging
internal import MartletResilience
internal import ServiceLifecycle

extension StreamsClient {
    /// Runs `body` with a consumer.
    ///
    /// A graceful shutdown ends the consumer's record sequences. When `body` returns, throws or is
    /// cancelled, the consumer revokes its partitions, commits the processed records unless commits
    /// are manual, and leaves its group.
    ///
    /// - Parameters:
    ///   - configuration: What to consume, and how.
    ///   - body: Uses the consumer, which is closed afterwards.
    /// - Returns: What `body` returns.
    /// - Throws: What `body` or the rebalance handler throws, or ``MartletError`` for an invalid
    ///   configuration or a final commit that the cluster rejects permanently.
    public func withConsumer<Value>(
        _ configuration: ConsumerConfiguration,
        _ body: (Consumer) async throws -> Value
    ) async throws -> Value {
        try checkOpen()
        try configuration.validate()
        let consumer = Consumer(configuration, client: self)
        if case .partitions(let partitions) = configuration.subscription {
            try consumer.context.state.update { state in
                try state.partitions.assign(partitions)
                state.isAssigned = true
            }
        }
        var outcome: Result<Value, any Error> = .failure(CancellationError())
        // A cancelled body keeps its partitions until it has ended, so its heartbeats must go on.
        let background = Task {
            await Deadline.ignoringInherited { await consumer.runBackground() }
        }
        do {
            try await withGracefulShutdownHandler {
                try await consumer.awaitPartitions()
                outcome = .success(try await body(consumer))
            } onGracefulShutdown: {
                consumer.stop()
            }
        } catch {
            outcome = .failure(error)
        }
        await consumer.finishRebalance()
        background.cancel()
        await background.value
        // Cancellation must not prevent the last commit, and does not reach an unstructured task.
        let closing = await Task { try await consumer.close() }.result
        let value = try outcome.get()
        try closing.get()
        return value
    }
}

extension Consumer {
    /// Runs the consumer's tasks; the first that fails ends the others and the record sequences.
    fileprivate func runBackground() async {
        let context = context
        await withTaskGroup(of: (any Error)?.self) { tasks in
            for work in backgroundWork {
                tasks.addTask {
                    do {
                        try await work()
                        return nil
                    } catch {
                        return error
                    }
                }
            }
            // A consumer without its tasks would wait for records forever.
            let error = await tasks.next().flatMap { $0 } ?? CancellationError()
            if !Task.isCancelled { context.state.update { $0.fail(error) } }
            tasks.cancelAll()
        }
    }

    private var backgroundWork: [@Sendable () async throws -> Void] {
        let context = context
        var work: [@Sendable () async throws -> Void] = [
            { try await LeaderTracker(context).run() },
            { try await context.metrics.reportLag(of: context) },
        ]
        guard let coordinator else { return work }
        let offsets = GroupOffsets(coordinator, context)
        work.append { try await offsets.loadPositions() }
        if let interval = context.configuration.commitInterval {
            work.append { try await offsets.commitPeriodically(every: interval) }
        }
        guard context.configuration.isGroupMember else { return work }
        let session = GroupSession(coordinator, context)
        work.append { try await Rebalancer(coordinator, of: self).run() }
        work.append { try await session.sendHeartbeats() }
        work.append { try await session.watch() }
        return work
    }

    /// Waits for the partitions of a consumer of whole topics, so that `body` can seek at once.
    fileprivate func awaitPartitions() async throws {
        guard case .topics = context.configuration.subscription else { return }
        try await context.state.wait { $0.isAssigned || $0.isStopping || $0.failure != nil }
        if let failure = context.state.read({ $0.failure }) { throw failure }
    }

    /// Stops delivery, and lets the rebalance handler or a join finish.
    ///
    /// The last commit of a cooperative member needs the generation from that join.
    fileprivate func finishRebalance() async {
        context.state.update { state in
            state.isStopping = true
            _ = state.beginIteration()
        }
        try? await context.wait(atMost: context.requestTimeout) { state in
            !state.membership.isHandingOver
                && (!state.membership.isJoining || state.partitions.uncommitted.isEmpty)
        }
    }

    fileprivate func close() async throws {
        var failure: (any Error)?
        do {
            try await releasePartitions()
        } catch {
            failure = error
        }
        context.state.update { state in
            state.isClosed = true
            state.partitions.remove(state.partitions.assigned)
            state.fail(MartletError.consumerClosed)
        }
        if let coordinator {
            await GroupSession(coordinator, context).leave()
            await coordinator.close()
        }
        if let failure { throw failure }
    }

    private func releasePartitions() async throws {
        guard let coordinator else { return }
        if context.configuration.isGroupMember {
            let rebalancer = Rebalancer(coordinator, of: self)
            try await rebalancer.reportLost()
            try await rebalancer.revokeAll()
        } else if context.configuration.commitInterval != nil {
            try await GroupOffsets(coordinator, context).commitProcessed()
        }
    }
}
