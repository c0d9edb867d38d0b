internal import Bytes
internal import Controller
internal import Coordinators
internal import Groups
internal import Model

/// What a coordinator has said of a transactional ID, or why there was nobody to ask.
typealias TransactionOutcome = Result<TransactionAnswer, CoordinatorError>

/// The transaction coordinators that this node leads, and who waits for what they say.
struct TransactionDesk {
    /// What is asked about a transactional ID, and may be asked again.
    struct Consultation {
        let id: ByteSlice
        let request: TransactionRequest

        /// Whom it was put to; in another term its client may be in its next transaction.
        let group: GroupID
        let term: Term

        /// Whether a majority has said, since it came, that nobody has replaced this coordinator.
        var isConfirmed = false

        /// Until then it is asked again while the ID's last transaction is being ended.
        let patientUntil: Instant
        let hear: (TransactionOutcome) -> Void
    }

    /// By group; never looked through.
    var coordinators: [GroupID: TransactionCoordinator] = [:]

    var lateEnds: [GroupID: LateEnds] = [:]

    /// Decisions that not everybody has heard of, by transactional ID.
    var decisions: [ByteSlice: Decision] = [:]

    /// When those are told again whom it did not reach.
    var repetitions: ArraySlice<(at: Instant, id: ByteSlice)> = []

    private var waiting: [UInt64: (TransactionAnswer) -> Void] = [:]
    private var lastNumber: UInt64 = 0

    /// Whose step each proposal is.
    private var steps: [CoordinatorTicket: ByteSlice] = [:]

    /// Who waits for the end of an ID's last transaction.
    private var delayed: [ByteSlice: [Consultation]] = [:]
    private var delayedUntil: ArraySlice<(at: Instant, id: ByteSlice)> = []

    mutating func wait(_ body: @escaping (TransactionAnswer) -> Void) -> CoordinatorWaiter {
        lastNumber += 1
        waiting[lastNumber] = body
        return CoordinatorWaiter(lastNumber)
    }

    mutating func take(_ waiter: CoordinatorWaiter) -> ((TransactionAnswer) -> Void)? {
        waiting.removeValue(forKey: waiter.number)
    }

    mutating func note(_ command: CoordinatorCommand, as ticket: CoordinatorTicket) {
        if case .storeTransaction(let id, _) = command { steps[ticket] = id }
    }

    mutating func takeStep(_ ticket: CoordinatorTicket) -> ByteSlice? {
        steps.removeValue(forKey: ticket)
    }

    /// False if too many wait.
    mutating func delay(_ consultation: Consultation) -> Bool {
        guard delayedUntil.count < Limits.consultationsDelayedMax else { return false }
        delayed[consultation.id, default: []].append(consultation)
        delayedUntil.append((consultation.patientUntil, consultation.id))
        return true
    }

    mutating func takeDelayed(_ id: ByteSlice) -> [Consultation] {
        delayed.removeValue(forKey: id) ?? []
    }

    /// IDs for which somebody has waited long enough.
    mutating func takeOverdue(at now: Instant) -> ByteSlice? {
        guard let first = delayedUntil.first, first.at <= now else { return nil }
        return delayedUntil.removeFirst().id
    }
}

// Between the transaction coordinators, which are pure, and the shard.
extension KafkaFront {
    /// Asks who coordinates a transactional ID, if this node does.
    ///
    /// While the ID's last transaction is being ended, nothing else can be done for it. That takes
    /// milliseconds; the client waits here for them rather than ask again, as Kafka's must.
    func consult(
        _ id: ByteSlice,
        _ request: TransactionRequest,
        _ hear: @escaping (TransactionOutcome) -> Void
    ) {
        guard let group = coordinatorGroup(of: id) else {
            return hear(.failure(.coordinatorNotAvailable))
        }
        guard let term = shard.servingTerm(group) else { return hear(.failure(absence(of: group))) }
        consult(
            TransactionDesk.Consultation(
                id: id,
                request: request,
                group: group,
                term: term,
                patientUntil: now + Limits.transactionPatienceNanoseconds,
                hear: hear
            )
        )
    }

    /// An answer that does not go through the log is a read, and as linearizable as others.
    ///
    /// A coordinator that was replaced, and has not noticed, would fence off who has a newer epoch, and
    /// take the commit of a transaction that it has never heard of for the last one's, repeated.
    private func consult(_ consultation: TransactionDesk.Consultation) {
        guard shard.servingTerm(consultation.group) == consultation.term else {
            return consultation.hear(.failure(absence(of: consultation.group)))
        }
        let known = submit(consultation.request, to: consultation.group) { [weak self] in
            self?.conclude(consultation, $0)
        }
        guard let known else { return }
        if consultation.isConfirmed || known.error == .concurrentTransactions {
            return conclude(consultation, known)
        }
        confirmOffices(of: [consultation.id]) { [weak self] isSure in
            guard isSure else { return consultation.hear(.failure(.notCoordinator)) }
            var confirmed = consultation
            confirmed.isConfirmed = true
            self?.consult(confirmed)
        }
    }

    private func conclude(
        _ consultation: TransactionDesk.Consultation,
        _ outcome: TransactionOutcome
    ) {
        let mayWait = outcome.error == .concurrentTransactions && now < consultation.patientUntil
        if mayWait, transactions.delay(consultation) { return }
        consultation.hear(outcome)
    }

    /// Asks the coordinator of a group, for what promises no producer anything.
    func consult(
        _ group: GroupID,
        _ request: TransactionRequest,
        _ hear: @escaping (TransactionOutcome) -> Void
    ) {
        if let known = submit(request, to: group, hear) { hear(known) }
    }

    /// The outcome of a request that changes nothing; nil of any other, whose outcome goes to `hear`.
    private func submit(
        _ request: TransactionRequest,
        to group: GroupID,
        _ hear: @escaping (TransactionOutcome) -> Void
    ) -> TransactionOutcome? {
        guard takeOffice(group), let state = shard.coordinator(group) else {
            return .failure(absence(of: group))
        }
        let waiter = transactions.wait { hear(.success($0)) }
        let effects = transactions.coordinators[group]?.receive(
            request,
            from: waiter,
            state: state,
            now: shard.groupTime(group),
            wallTime: wallTime
        )
        guard effects?.count == 1, case .answer(waiter, let answer)? = effects?.first else {
            carryOut(effects ?? [], of: group)
            return nil
        }
        _ = transactions.take(waiter)
        return .success(answer)
    }

    func beginCoordinating(_ group: GroupID, _ term: Term, _ state: CoordinatorState) {
        var settings = TransactionSettings()
        let place = shard.metadata?.coordinators.firstIndex { $0.group == group } ?? 0
        settings.producerIDBase = Int64(place) * Limits.producersPerCoordinator
        transactions.lateEnds[group] = LateEnds(nextConnection: nextConnection)
        transactions.coordinators[group] = TransactionCoordinator(
            settings: settings,
            term: term,
            state: state,
            now: shard.groupTime(group)
        )
    }

    func endCoordinating(_ group: GroupID) {
        guard var coordinator = transactions.coordinators.removeValue(forKey: group) else { return }
        transactions.lateEnds[group] = nil
        // The next leader finds what was decided in the log.
        transactions.decisions = transactions.decisions.filter { $0.value.coordinator != group }
        carryOut(coordinator.resign(), of: group)
    }

    func passTimeForTransactions(_ group: GroupID) {
        let now = shard.groupTime(group)
        guard let deadline = transactions.coordinators[group]?.nextDeadline, deadline <= now,
            let state = shard.coordinator(group)
        else { return }
        let effects = transactions.coordinators[group]?.passTime(
            state: state,
            now: now,
            wallTime: wallTime
        )
        carryOut(effects ?? [], of: group)
    }

    /// Whoever has waited long enough asks for the last time.
    func passTimeForConsultations() {
        while let id = transactions.takeOverdue(at: now) { repeatConsultations(id) }
    }

    private func repeatConsultations(_ id: ByteSlice) {
        for consultation in transactions.takeDelayed(id) { consult(consultation) }
    }

    /// A coordinator's proposal is in the log, or never will be, or nobody knows.
    func complete(_ ticket: CoordinatorTicket, of group: GroupID, isApplied: Bool) {
        let id = transactions.takeStep(ticket)
        let now = shard.groupTime(group)
        let effects: [TransactionEffect]?
        if isApplied, let state = shard.coordinator(group) {
            effects = transactions.coordinators[group]?.committed(ticket, state: state, now: now)
        } else {
            effects = transactions.coordinators[group]?.refused(ticket, now: now)
        }
        carryOut(effects ?? [], of: group)
        if let id { repeatConsultations(id) }
    }

    private func carryOut(_ effects: [TransactionEffect], of group: GroupID) {
        for effect in effects {
            switch effect {
            case .answer(let waiter, let answer): transactions.take(waiter)?(answer)
            case .propose(let command, let ticket):
                transactions.note(command, as: ticket)
                propose(command, ticket, to: group)
            case .writeMarkers(let markers): announce(markers, by: group)
            }
        }
    }
}

extension TransactionOutcome {
    var error: CoordinatorError? {
        switch self {
        case .failure(let error): error
        case .success(.initProducer(let answer)), .success(.end(let answer)): answer.error
        case .success(.add(let error)), .success(.describe(let error, _)): error
        // All have the same if the transaction cannot be looked at.
        case .success(.verify(let results)): results.first?.error
        case .success(.markersWritten), .success(.list): nil
        }
    }
}
