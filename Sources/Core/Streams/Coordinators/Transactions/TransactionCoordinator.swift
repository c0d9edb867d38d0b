public import MartletModel

/// Coordinates transactions during one term of a coordinator group's leader.
///
/// ```
/// empty ──add──→ ongoing ──end──→ prepareCommit or prepareAbort ──all told──→ completeCommit or …Abort
///                   ↑                                                              │
///                   └───────────────────────────── add ────────────────────────────┘
/// ```
///
/// Each transition proposes the next version of a record in `CoordinatorState`; responses and
/// markers follow once it is applied. Only the next version is accepted, so a proposal that is
/// applied late cannot overwrite newer state.
///
/// The outcome is final, and the client is answered, when `prepareCommit` or `prepareAbort` is
/// applied. This leader or a later one then writes all markers.
public struct TransactionCoordinator: Sendable {
    private(set) var settings: TransactionSettings
    let term: Term

    /// The transactional IDs with a record in flight; each has at most one.
    var underWay: Set<ByteSlice> = []
    private var pending: [CoordinatorTicket: PendingTransition] = [:]
    private var lastTicket: UInt64 = 0

    /// The outstanding markers, by transactional ID.
    var telling: [ByteSlice: Telling] = [:]

    /// The IDs with a proposal of unknown outcome, and the time until which each is rechecked.
    var doubts: [ByteSlice: GroupTime] = [:]
    var producers = ProducerBlock()
    var check: TransactionCheck

    /// Creates a coordinator; the leader must already have applied an entry of its own term.
    ///
    /// The first `passTime` resumes transactions that earlier leaders decided.
    public init(
        settings: TransactionSettings = TransactionSettings(),
        term: Term,
        state: CoordinatorState,
        now: GroupTime
    ) {
        self.settings = settings
        self.term = term
        check = TransactionCheck(
            timeoutsAt: now + settings.timeoutCheckInterval,
            idsAt: now + settings.idCheckInterval
        )
        let decided = state.transactionalIDs.filter {
            state.transaction($0)?.phase.isPreparing == true
        }
        for id in decided { doubts[id] = now }
    }

    /// The time by which `passTime` must be called; an earlier call is harmless.
    public var nextDeadline: GroupTime {
        guard doubts.isEmpty, check.idsLeft.isEmpty else { return check.lookedAt }
        return min(check.timeoutsAt, check.idsAt)
    }

    /// Replaces the settings, but keeps the reserved producer IDs; shorter check intervals count from `now`.
    public mutating func configure(_ new: TransactionSettings, now: GroupTime) {
        settings = new
        check.timeoutsAt = min(check.timeoutsAt, now + new.timeoutCheckInterval)
        check.idsAt = min(check.idsAt, now + new.idCheckInterval)
    }

    /// Handles a request; `wallTime` is in Unix milliseconds and is used only for display.
    public mutating func receive(
        _ request: TransactionRequest,
        from waiter: CoordinatorWaiter,
        state: CoordinatorState,
        now: GroupTime,
        wallTime: Int64
    ) -> [TransactionEffect] {
        var turn = TransactionTurn(state: state, now: now, wallTime: wallTime)
        switch request {
        case .initProducer(let request): initProducer(request, for: waiter, &turn)
        case .add(let request): add(request, for: waiter, &turn)
        case .verify(let identity, let places):
            turn.answer(waiter, .verify(verified(places, identity, turn)))
        case .verifyOffsets(let identity, let group):
            turn.answer(waiter, .add(verified(group, identity, turn)))
        case .end(let request): end(request, for: waiter, &turn)
        case .markersWritten(let identity, let partitions, let groups):
            hear(identity, partitions, groups, &turn)
            turn.answer(waiter, .markersWritten)
        case .describe(let id):
            let record = state.transaction(id)
            let missing: CoordinatorError = id.isEmpty ? .invalidRequest : .transactionalIDNotFound
            turn.answer(waiter, .describe(record == nil ? missing : nil, record))
        case .list(let filter): turn.answer(waiter, .list(list(filter, turn)))
        }
        return close(turn)
    }

    /// Reports that a proposal was applied locally; unknown tickets are ignored.
    public mutating func committed(
        _ ticket: CoordinatorTicket,
        state: CoordinatorState,
        now: GroupTime
    ) -> [TransactionEffect] {
        guard let change = pending.removeValue(forKey: ticket) else { return [] }
        var turn = TransactionTurn(state: state, now: now, wallTime: -1)
        switch change {
        case .transaction(let step):
            underWay.remove(step.id)
            // An earlier proposal of unknown outcome may have taken this version.
            let isTaken = state.transaction(step.id) == step.record
            let answer = isTaken ? step.answer : step.answer.refused(.concurrentTransactions)
            if let waiter = step.waiter { turn.answer(waiter, answer) }
            goOn(step.id, &turn)
        case .producers(let count): receiveBlock(count, &turn)
        case .forgotten: break
        }
        return close(turn)
    }

    /// Reports that a proposal failed or its outcome is unknown; unknown tickets are ignored.
    public mutating func refused(
        _ ticket: CoordinatorTicket,
        _ error: CoordinatorError = .coordinatorNotAvailable,
        now: GroupTime
    ) -> [TransactionEffect] {
        guard let change = pending.removeValue(forKey: ticket) else { return [] }
        var turn = TransactionTurn(state: CoordinatorState(), now: now, wallTime: -1)
        switch change {
        case .transaction(let step):
            underWay.remove(step.id)
            doubts[step.id] = now + CoordinatorLimits.doubtDuration
            if let waiter = step.waiter { turn.answer(waiter, step.answer.refused(error)) }
        case .producers: refuseBlock(error, &turn)
        case .forgotten: break
        }
        return close(turn)
    }

    public mutating func passTime(
        state: CoordinatorState,
        now: GroupTime,
        wallTime: Int64
    ) -> [TransactionEffect] {
        var turn = TransactionTurn(state: state, now: now, wallTime: wallTime)
        check.lookedAt = now + CoordinatorLimits.proposalRetryDelay
        for id in doubts.keys.sorted() {
            goOn(id, &turn)
            if doubts[id, default: now] <= now { doubts[id] = nil }
        }
        abortWhatTakesTooLong(&turn)
        forgetWhatIsUnused(&turn)
        return close(turn)
    }

    /// Fails all pending requests with `notCoordinator`; the value must be discarded afterwards.
    public mutating func resign() -> [TransactionEffect] {
        var turn = TransactionTurn(state: CoordinatorState(), now: .zero, wallTime: -1)
        let tickets = pending.keys.sorted { $0.number < $1.number }
        for ticket in tickets {
            guard case .transaction(let step) = pending[ticket], let waiter = step.waiter else {
                continue
            }
            turn.answer(waiter, step.answer.refused(.notCoordinator))
        }
        refuseBlock(.notCoordinator, &turn)
        pending = [:]
        return turn.effects
    }

    /// Assigns tickets to the turn's proposals and returns all its effects.
    private mutating func close(_ turn: TransactionTurn) -> [TransactionEffect] {
        var effects = turn.effects
        for proposal in turn.proposals {
            lastTicket += 1
            let ticket = CoordinatorTicket(term: term, part: .transactions, number: lastTicket)
            pending[ticket] = proposal.change
            effects.append(.propose(proposal.command, ticket))
        }
        return effects
    }
}

extension TransactionCoordinator {
    /// Proposes the next version of a record; the ID must have none in flight.
    mutating func propose(
        _ record: TransactionRecord,
        as id: ByteSlice,
        for waiter: CoordinatorWaiter?,
        _ answer: TransactionAnswer,
        _ turn: inout TransactionTurn
    ) {
        precondition(!underWay.contains(id), "a transactional ID has two records in flight")
        var record = record
        record.version += 1
        record.time = turn.now
        let name = id.compacted
        // At once, because one turn can handle several requests for the ID.
        underWay.insert(name)
        let step = TransactionStep(id: name, record: record, waiter: waiter, answer: answer)
        turn.propose(.storeTransaction(name, record), then: .transaction(step))
    }

    /// Whether the ID has a record in flight or outstanding markers.
    func isBusy(_ id: ByteSlice, _ record: TransactionRecord) -> Bool {
        underWay.contains(id) || record.phase.isPreparing
    }
}
