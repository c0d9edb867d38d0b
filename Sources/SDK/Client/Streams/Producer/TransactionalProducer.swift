internal import DequeModule
internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import Synchronization
internal import Tracing

/// Writes records and commits consumer offsets atomically, one transaction at a time.
///
/// A transactional ID belongs to one producer: a new one aborts the open transaction of the previous
/// one and fences it. Use an ID that stays the same when the application restarts.
public final class TransactionalProducer: Sendable {
    /// What the coordinator was last asked, so that a step which failed can be repeated.
    private enum Step {
        case initialize
        case ready(ProducerIdentity)
        case commit(ProducerIdentity)
        case abort(ProducerIdentity)

        /// Gets a new epoch after an abort, because sequence numbers may have gaps (KIP-360).
        case renew(ProducerIdentity)
        case failed(MartletError)
    }

    private struct Session {
        var step = Step.initialize
        var isVersion2 = false
        var lastTransaction = 0

        /// Whether the outcome of the last commit is unknown.
        var mayBeCommitted = false

        /// Whether an interrupted commit succeeded, if a later transaction found that out before `recover()`.
        var unreportedOutcome: Bool?

        /// Whether a transaction failed after that, so that `recover()` could be asked about either.
        var isOutcomeAmbiguous = false
    }

    /// The transactions in whose bodies the current task runs.
    @TaskLocal private static var enclosing: [StreamsTransaction] = []

    let engine: ProducerEngine
    private let coordinator: TransactionCoordinatorClient
    private let abortTimeout: Duration
    private let session = Mutex(Session())
    private let turn = AsyncLock()

    init(_ client: StreamsClient, id: String, _ configuration: ProducerConfiguration) throws {
        try MartletError.validate(name: id, of: "transactional producer")
        coordinator = TransactionCoordinatorClient(id, client, configuration)
        engine = try ProducerEngine(client, configuration, coordinator: coordinator)
        abortTimeout = min(client.configuration.timeouts.request, configuration.deliveryTimeout)
    }

    /// Whether further transactions can run; false after a fatal error, such as being fenced.
    public var isUsable: Bool { fatalFailure == nil }

    private var fatalFailure: MartletError? {
        if case .failed(let error) = step { error } else { nil }
    }

    private var step: Step {
        get { session.withLock { $0.step } }
        set { session.withLock { $0.step = newValue } }
    }

    private var isVersion2: Bool { session.withLock { $0.isVersion2 } }

    /// Runs `body` in a transaction, which commits if it returns and aborts if it throws.
    ///
    /// Concurrent calls take turns. If this method throws, nothing was committed, unless the error's
    /// ``MartletError/isOutcomeUnknown`` is true or the task was cancelled during the commit; then
    /// ``recover()`` finds out.
    ///
    /// - Parameter body: Writes the transaction's records and offsets.
    /// - Returns: The result of `body`, once the transaction has committed.
    /// - Throws: The error of `body`, or ``MartletError``. The next transaction can run if ``isUsable``.
    public func withTransaction<Result>(
        _ body: (StreamsTransaction) async throws -> Result
    ) async throws -> Result {
        try await takingTurn {
            try await engine.telemetry.measure("transaction", kind: .internal) {
                let transaction = try await begin()
                var isCommitted = false
                defer {
                    if !isCommitted {
                        session.withLock { $0.isOutcomeAmbiguous = $0.unreportedOutcome != nil }
                    }
                }
                let result: Result
                do {
                    result = try await Self.$enclosing.withValue(Self.enclosing + [transaction]) {
                        try await body(transaction)
                    }
                    try await finishWriting()
                } catch {
                    await abort(transaction)
                    guard (error as? MartletError)?.code == .transactionAborted else { throw error }
                    throw fatalFailure ?? error
                }
                try await commit(transaction)
                isCommitted = true
                return result
            }
        }
    }

    /// Completes a commit or abort that an error interrupted, as the next transaction would.
    ///
    /// On a new producer, it fences the previous producers with this transactional ID.
    ///
    /// - Returns: Whether a transaction whose outcome was unknown has turned out to be committed.
    /// - Throws: ``MartletError`` if the coordinator is still unavailable, or the producer is not usable.
    ///   Its ``MartletError/isOutcomeUnknown`` is also true if another transaction has failed since that one.
    @discardableResult
    public func recover() async throws -> Bool {
        try await takingTurn {
            let isCommitted = try await settle()
            let (earlier, isAmbiguous) = session.withLock {
                ($0.unreportedOutcome.take(), $0.isOutcomeAmbiguous)
            }
            guard isAmbiguous else { return earlier ?? isCommitted }
            var error = MartletError(
                .invalidArgument,
                "another transaction failed before recover() was called for an interrupted commit: "
                    + "read the topics to find out which were committed"
            )
            error.isOutcomeUnknown = true
            throw error
        }
    }

    /// Takes the transactional ID back as a new producer would, even after being fenced.
    package func fenceOthers() async throws {
        try await takingTurn {
            step = .initialize
            try await settle()
        }
    }

    /// Stops the producer and closes its connections; a transaction that is still open fails.
    public func close() { engine.close() }

    private func takingTurn<Value>(_ body: () async throws -> Value) async throws -> Value {
        let isNested = Self.enclosing.contains { transaction in
            transaction.engine === engine && engine.isOpen(transaction: transaction.number)
        }
        guard !isNested else {
            throw MartletError(
                .invalidArgument,
                "the transactions of one producer cannot be nested"
            )
        }
        return try await turn.withLock {
            guard engine.state.withLock({ $0.phase == .running }) else {
                throw MartletError(.closed, "the producer is closed")
            }
            return try await body()
        }
    }

    private func begin() async throws -> StreamsTransaction {
        let wasInterrupted = session.withLock { $0.mayBeCommitted }
        do {
            let isCommitted = try await settle()
            if wasInterrupted { session.withLock { $0.unreportedOutcome = isCommitted } }
        } catch {
            // The unknown outcome is that of an earlier transaction.
            guard var error = error as? MartletError else { throw error }
            error.isOutcomeUnknown = false
            throw error
        }
        guard case .ready(let identity) = step else {
            preconditionFailure("a settled producer is not ready")
        }
        let number = session.withLock { session in
            session.lastTransaction += 1
            return session.lastTransaction
        }
        let isVersion2 = isVersion2
        engine.update { $0.begin(.init(number: number, addsPartitions: !isVersion2), as: identity) }
        return StreamsTransaction(
            number: number,
            engine: engine,
            coordinator: coordinator,
            identity: identity,
            isVersion2: isVersion2
        )
    }

    private func finishWriting() async throws {
        engine.update { $0.transaction?.isEnding = true }
        try await engine.flush()
        try await engine.wait { $0.additionsInFlight > 0 }
        if let error = engine.state.withLock({ $0.transaction?.error }) { throw error }
        try Task.checkCancellation()
    }

    private func commit(_ transaction: StreamsTransaction) async throws {
        guard engine.update({ $0.transaction.take()?.isUsed == true }) else { return }
        step = .commit(transaction.identity)
        guard try await settle() else {
            let message = "the coordinator aborted the transaction, probably after its timeout"
            throw MartletError(.transactionAborted, message, isRetryable: true)
        }
    }

    /// Aborts even if the task is cancelled; after a failure, the next transaction tries again.
    private func abort(_ transaction: StreamsTransaction) async {
        let isUsed = engine.update { state in
            state.failAll(with: MartletError(.transactionAborted, "the transaction was aborted"))
            return state.transaction.take()?.isUsed == true
        }
        guard isUsed else { return }
        step = .abort(transaction.identity)
        // The task only shields the abort from cancellation; it is awaited here.
        await Task {
            do {
                try await self.settle(within: self.abortTimeout)
            } catch {
                self.engine.logger.warning(
                    "cannot abort a transaction",
                    metadata: ["error": "\(error)"]
                )
            }
        }.value
    }

    /// Takes steps until the producer is ready, and returns whether one of them was a commit.
    @discardableResult
    private func settle(within limit: Duration? = nil) async throws -> Bool {
        while true {
            let current = step
            switch current {
            case .ready: return false
            case .failed(let error): throw error
            case .initialize, .commit, .abort, .renew: break
            }
            let isCommit = if case .commit = current { true } else { false }
            do {
                let next = try await take(current, within: limit)
                // An abort that succeeds proves that no commit did.
                session.withLock { ($0.step, $0.mayBeCommitted) = (next, false) }
                if isCommit { return true }
            } catch {
                let known = error as? MartletError
                // A commit that remains the next step may still be applied.
                let isUnknown = known.map { $0.isOutcomeUnknown || !Self.isFinal($0) } ?? true
                if isCommit, isUnknown { session.withLock { $0.mayBeCommitted = true } }
                guard var known else { throw error }
                known.isOutcomeUnknown = session.withLock { $0.mayBeCommitted }
                guard Self.isFinal(known) else { throw known }
                try advance(from: current, after: known)
            }
        }
    }

    /// Whether the coordinator has rejected a step, so that repeating it is pointless.
    private static func isFinal(_ error: MartletError) -> Bool {
        !error.isRetryable && error.serverCode != nil && error.code != .unauthenticated
    }

    private func take(_ step: Step, within limit: Duration?) async throws -> Step {
        switch step {
        case .ready, .failed: return step
        case .initialize:
            let isVersion2 = try await coordinator.usesVersion2()
            session.withLock { $0.isVersion2 = isVersion2 }
            return .ready(try await coordinator.initialize(after: nil, within: limit))
        case .commit(let identity):
            return .ready(
                try await coordinator.end(
                    committing: true,
                    as: identity,
                    isVersion2: isVersion2,
                    within: limit
                )
            )
        case .abort(let identity):
            // Without a new epoch (KIP-890), a batch that arrives after the abort would hang, and a late
            // addition would open a transaction, for which the coordinator then fences this producer.
            if !isVersion2 { try await engine.wait(while: \.awaitsResponses) }
            let next = try await coordinator.end(
                committing: false,
                as: identity,
                isVersion2: isVersion2,
                within: limit
            )
            return next == identity ? .renew(identity) : .ready(next)
        case .renew(let identity):
            return .ready(try await coordinator.initialize(after: identity, within: limit))
        }
    }

    /// Chooses the step after a rejection, or throws it as fatal.
    private func advance(from current: Step, after error: MartletError) throws {
        let code = error.kafkaError?.code
        let isUnknownTransaction = code == .invalidTxnState || code == .invalidProducerIDMapping
        switch current {
        case .commit(let identity): step = .abort(identity)
        // The transaction never reached the coordinator, or the transactional ID has expired.
        case .abort(let identity) where isUnknownTransaction && !error.isOutcomeUnknown:
            step = .renew(identity)
        default:
            var fatal = error
            if error.code == .fenced {
                fatal.message =
                    "another producer has taken over the transactional ID '\(coordinator.transactionalID)', "
                    + "or a transaction timed out"
            }
            step = .failed(fatal)
            throw fatal
        }
    }
}

extension StreamsClient {
    /// Makes a transactional producer that ``run()`` runs until the client shuts down.
    ///
    /// Its first transaction, or ``TransactionalProducer/recover()``, fences earlier producers with this ID.
    ///
    /// - Parameters:
    ///   - id: The transactional ID.
    ///   - configuration: How the producer batches, buffers and retries.
    /// - Returns: The producer.
    /// - Throws: ``MartletError`` if the configuration is invalid or the client has shut down.
    public func makeTransactionalProducer(
        id: String,
        _ configuration: ProducerConfiguration = .init()
    ) throws -> TransactionalProducer {
        let producer = try TransactionalProducer(self, id: id, configuration)
        try adopt(producer.engine)
        return producer
    }

    /// Fences earlier producers with this transactional ID, and runs `body` with a new one.
    ///
    /// - Parameters:
    ///   - id: The transactional ID.
    ///   - configuration: How the producer batches, buffers and retries.
    ///   - body: Uses the producer.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`, or ``MartletError`` if the producer cannot be initialized.
    public func withTransactionalProducer<Result>(
        id: String,
        _ configuration: ProducerConfiguration = .init(),
        _ body: (TransactionalProducer) async throws -> Result
    ) async throws -> Result {
        try await withUnfencedProducer(id: id, configuration) { producer in
            try await producer.recover()
            return try await body(producer)
        }
    }

    /// Like `withTransactionalProducer`, but leaves earlier producers alone until this one is used.
    package func withUnfencedProducer<Result>(
        id: String,
        _ configuration: ProducerConfiguration,
        _ body: (TransactionalProducer) async throws -> Result
    ) async throws -> Result {
        let producer = try TransactionalProducer(self, id: id, configuration)
        return try await producer.engine.whileRunning { try await body(producer) }
    }
}
