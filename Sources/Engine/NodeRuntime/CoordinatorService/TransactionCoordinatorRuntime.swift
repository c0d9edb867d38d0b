internal import DequeModule
internal import MartletModel
public import MartletStreams

/// A transaction coordinator's answer, or the reason why this node could not ask one.
public typealias TransactionOutcome = Result<TransactionAnswer, CoordinatorError>

/// Runs a `TransactionCoordinator` for one term, and sends the markers of its decisions.
///
/// Every submitted request is completed exactly once. None is retried in a later term, because its client
/// may be in its next transaction by then.
final class TransactionCoordinatorRuntime {
    private struct PendingRequest {
        let id: ByteSlice
        let request: TransactionRequest

        /// Until then the request is retried while the ID's previous transaction completes.
        let retryDeadline: Instant

        /// Whether a majority has confirmed this leader since the request arrived.
        var isConfirmed = false
        let completion: (TransactionOutcome) -> Void
    }

    private let log: CoordinatorLog
    private let term: Term
    private let markers: MarkerSender
    private var coordinator: TransactionCoordinator
    private var completions: [CoordinatorWaiter: (TransactionOutcome) -> Void] = [:]
    private var lastWaiter: UInt64 = 0

    /// The requests that wait for the previous transaction of their ID.
    private var delayed: [ByteSlice: [PendingRequest]] = [:]
    private var retryDeadlines: Deque<(at: Instant, id: ByteSlice)> = []

    init(
        _ log: CoordinatorLog,
        term: Term,
        state: CoordinatorState,
        settings: TransactionSettings,
        markers: MarkerSender
    ) {
        self.log = log
        self.term = term
        self.markers = markers
        coordinator = TransactionCoordinator(
            settings: settings,
            term: term,
            state: state,
            now: log.time
        )
    }

    /// Submits a producer's request, whose outcome is linearizable.
    ///
    /// While the ID's previous transaction completes, which takes milliseconds, the request waits here
    /// instead of making its client back off.
    func submit(
        _ request: TransactionRequest,
        for id: ByteSlice,
        completion: @escaping (TransactionOutcome) -> Void
    ) {
        let deadline = log.host.now + CoordinatorServiceLimits.concurrentTransactionNanoseconds
        run(
            PendingRequest(
                id: id,
                request: request,
                retryDeadline: deadline,
                completion: completion
            )
        )
    }

    /// Submits a request without confirming the leadership, for outcomes that promise a producer nothing.
    func submitUnconfirmed(
        _ request: TransactionRequest,
        completion: @escaping (TransactionOutcome) -> Void
    ) {
        if let outcome = receive(request, completion) { completion(outcome) }
    }

    /// Aborts overdue transactions, resends markers, and retries delayed requests for the last time.
    func configure(_ settings: TransactionSettings) {
        coordinator.configure(settings, now: log.time)
    }

    func tick() {
        let now = log.time
        if coordinator.nextDeadline <= now, let state = log.state {
            execute(coordinator.passTime(state: state, now: now, wallTime: log.host.wallTime))
        }
        markers.tick()
        while let first = retryDeadlines.first, first.at <= log.host.now {
            retryDelayed(retryDeadlines.removeFirst().id)
        }
    }

    /// Fails all pending requests; the next leader finds the decisions in the log.
    func resign() {
        markers.cancelAll()
        execute(coordinator.resign())
        while let first = retryDeadlines.popFirst() { retryDelayed(first.id) }
    }

    /// An answer that does not go through the log is a read, and must be confirmed like one.
    ///
    /// A replaced coordinator would otherwise fence a producer with a newer epoch, or mistake the commit
    /// of a transaction that it has never seen for a retry of the previous one.
    private func run(_ pending: PendingRequest) {
        guard log.servingTerm == term else {
            return pending.completion(.failure(log.unavailability))
        }
        let immediate = receive(pending.request) { [unowned self] in finish(pending, $0) }
        guard let immediate else { return }
        if pending.isConfirmed || immediate.error == .concurrentTransactions {
            return finish(pending, immediate)
        }
        log.confirm { [weak self] isLeader in
            guard isLeader, let self else { return pending.completion(.failure(.notCoordinator)) }
            var confirmed = pending
            confirmed.isConfirmed = true
            run(confirmed)
        }
    }

    private func finish(_ pending: PendingRequest, _ outcome: TransactionOutcome) {
        guard outcome.error == .concurrentTransactions, log.host.now < pending.retryDeadline,
            retryDeadlines.count < CoordinatorServiceLimits.delayedRequestsMax
        else { return pending.completion(outcome) }
        delayed[pending.id, default: []].append(pending)
        retryDeadlines.append((pending.retryDeadline, pending.id))
    }

    private func retryDelayed(_ id: ByteSlice) {
        for pending in delayed.removeValue(forKey: id) ?? [] { run(pending) }
    }

    /// Returns the outcome of a request that changes nothing; any other outcome goes to `completion`.
    private func receive(
        _ request: TransactionRequest,
        _ completion: @escaping (TransactionOutcome) -> Void
    ) -> TransactionOutcome? {
        guard let state = log.state else { return .failure(log.unavailability) }
        lastWaiter += 1
        let waiter = CoordinatorWaiter(lastWaiter)
        let effects = coordinator.receive(
            request,
            from: waiter,
            state: state,
            now: log.time,
            wallTime: log.host.wallTime
        )
        if effects.count == 1, case .answer(waiter, let answer) = effects[0] {
            return .success(answer)
        }
        completions[waiter] = completion
        execute(effects)
        return nil
    }

    private func execute(_ effects: [TransactionEffect]) {
        for effect in effects {
            switch effect {
            case .answer(let waiter, let answer):
                completions.removeValue(forKey: waiter)?(.success(answer))
            case .propose(let command, let ticket):
                let id: ByteSlice? =
                    if case .storeTransaction(let id, _) = command { id } else { nil }
                log.propose(command) { [weak self] in self?.complete(ticket, of: id, isApplied: $0)
                }
            case .writeMarkers(let decision): markers.send(decision)
            }
        }
    }

    private func complete(_ ticket: CoordinatorTicket, of id: ByteSlice?, isApplied: Bool) {
        if isApplied, let state = log.state {
            execute(coordinator.committed(ticket, state: state, now: log.time))
        } else {
            execute(coordinator.refused(ticket, now: log.time))
        }
        if let id { retryDelayed(id) }
    }
}

extension TransactionOutcome {
    /// The error of either the service or the coordinator, or nil on success.
    public var error: CoordinatorError? {
        switch self {
        case .failure(let error): error
        case .success(.initProducer(let answer)), .success(.end(let answer)): answer.error
        case .success(.add(let error)), .success(.describe(let error, _)): error
        // All partitions have the same error if the transaction itself is the problem.
        case .success(.verify(let results)): results.first?.error
        case .success(.markersWritten), .success(.list): nil
        }
    }
}
