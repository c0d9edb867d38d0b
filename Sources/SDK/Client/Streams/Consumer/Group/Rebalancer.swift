internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletResilience

/// Joins the group whenever that is needed, and moves partitions in and out of the consumer.
///
/// Partitions are revoked only once the application has finished the records that it holds, so the
/// commit before a revocation covers everything that it was given.
struct Rebalancer: Sendable {
    private let coordinator: GroupCoordinator
    private let context: ConsumerContext
    private let consumer: Consumer

    init(_ coordinator: GroupCoordinator, of consumer: Consumer) {
        self.coordinator = coordinator
        self.consumer = consumer
        context = consumer.context
    }

    /// Runs until the task is cancelled, the group rejects the member or the handler throws.
    func run() async throws {
        let configuration = context.configuration
        let limit = configuration.unavailabilityTimeout.map { $0 + configuration.sessionTimeout }
        var retries = RetrySchedule("join", limit: limit, context)
        while true {
            try await context.state.wait { state in
                state.membership.needsJoin && !state.isStopping
                    && (!state.membership.isStalled || state.isWaiting)
            }
            try await prepare()
            let assignment: Set<TopicPartition>
            do {
                assignment = try await coordinator.withTurn { try await join() }
            } catch {
                if (error as? KafkaClientError)?.requiresJoin != true {
                    try context.requireTransient(error)
                }
                try await retries.pause(after: error)
                continue
            }
            retries.reset()
            context.metrics.rebalances.increment()
            try await handOver { try await apply(assignment) }
        }
    }

    private func prepare() async throws {
        let configuration = context.configuration
        let hasLost = context.state.read { !$0.membership.lost.isEmpty }
        guard hasLost || !configuration.isCooperative || configuration.suspendsWhileJoining else {
            return
        }
        try await handOver { if !configuration.isCooperative { try await revokeAll() } }
    }

    private func join() async throws -> Set<TopicPartition> {
        let (now, timeout) = (context.clock.now, context.configuration.sessionTimeout)
        context.state.update { state in
            state.expireSession(at: now, timeout: timeout)
            state.membership.isStalled = false
            state.membership.isJoining = true
        }
        defer { context.state.update { $0.membership.isJoining = false } }
        let assignment = try await JoinProtocol(coordinator, context).run()
        let end = context.clock.now
        try context.state.update { state in
            state.membership.needsJoin = false
            state.membership.lastContact = end
            state.isSuspended = true
            state.isAssigned = true
            try state.partitions.assign(assignment)
        }
        return assignment
    }

    private func apply(_ assignment: Set<TopicPartition>) async throws {
        let revoked = context.state.read { $0.partitions.assigned.subtracting(assignment) }
        if !revoked.isEmpty {
            try await revoke(revoked)
            // The next rebalance gives them to their new owners.
            context.state.update { $0.membership.needsJoin = true }
        }
        let added: Set<TopicPartition>? = context.state.update { state in
            guard state.membership.generation != nil else { return nil }
            let added = state.partitions.assigned.subtracting(state.membership.announced)
            state.membership.announced.formUnion(added)
            return added
        }
        if let added { try await notify(.assigned(added)) }
        context.state.update { $0.isSuspended = false }
    }

    /// Suspends delivery, waits until the application holds no records, and runs `body`.
    ///
    /// A consumer that is stopping keeps its partitions until it closes.
    private func handOver(_ body: () async throws -> Void) async throws {
        context.state.update { $0.isSuspended = true }
        var hasBegun = false
        while !hasBegun {
            try await context.state.wait { !$0.isProcessing && !$0.isStopping }
            hasBegun = context.state.update { state in
                state.membership.isHandingOver = !state.isStopping
                return state.membership.isHandingOver
            }
        }
        defer { context.state.update { $0.membership.isHandingOver = false } }
        try await reportLost()
        try await body()
    }

    func reportLost() async throws {
        let lost = context.state.update { state in
            defer { state.membership.lost = [] }
            return state.membership.lost
        }
        guard !lost.isEmpty else { return }
        context.metrics.lostPartitions.increment(by: lost.count)
        try await notify(.lost(lost))
    }

    func revokeAll() async throws {
        try await revoke(context.state.read { $0.partitions.assigned })
    }

    private func revoke(_ partitions: Set<TopicPartition>) async throws {
        guard !partitions.isEmpty else { return }
        let announced = context.state.update { state in
            defer { state.membership.announced.subtract(partitions) }
            return state.membership.announced.intersection(partitions)
        }
        do {
            if !announced.isEmpty { try await notify(.revoked(announced)) }
        } catch {
            // The handler may have failed to save its work, so closing must not commit it.
            context.state.update { $0.unassign(partitions) }
            throw error
        }
        if context.configuration.commitInterval != nil {
            try await GroupOffsets(coordinator, context).commitProcessed()
        }
        context.state.update { $0.unassign(partitions) }
    }

    private func notify(_ event: RebalanceEvent) async throws {
        let (change, partitions) =
            switch event {
            case .assigned(let partitions): ("assigned", partitions)
            case .revoked(let partitions): ("revoked", partitions)
            case .lost(let partitions): ("lost", partitions)
            }
        context.logger.log(
            level: change == "lost" ? .warning : .info,
            "consumer partitions \(change)",
            metadata: ["partitions": .array(partitions.sorted().map { "\($0)" })]
        )
        guard let handler = context.configuration.onRebalance else { return }
        try await Consumer.$isInRebalanceHandler.withValue(true) {
            try await handler(event, consumer)
        }
    }
}
