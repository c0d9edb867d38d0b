internal import MartletModel

/// The reserved producer IDs `next..<end` and the requests that wait for another block.
///
/// At most one reservation is in flight, and requests wait only while it is.
struct ProducerBlock: Sendable {
    var next: Int64 = 0
    var end: Int64 = 0
    var isOrdered = false
    var waiters: [ProducerWaiter] = []

    mutating func take() -> ProducerID? {
        guard next < end else { return nil }
        defer { next += 1 }
        return ProducerID(next)
    }
}

/// A request that waits for a producer ID.
struct ProducerWaiter: Sendable, Equatable {
    let waiter: CoordinatorWaiter
    let request: ProducerDemand
}

enum ProducerDemand: Sendable, Equatable {
    case initProducer(InitProducerRequest)
    case end(EndTransactionRequest)

    var answer: TransactionAnswer {
        switch self {
        case .initProducer: .initProducer(ProducerAnswer())
        case .end: .end(ProducerAnswer())
        }
    }
}

// Handles InitProducerId, which issues an ID and epoch and fences the previous producer.
extension TransactionCoordinator {
    mutating func initProducer(
        _ request: InitProducerRequest,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        guard let id = request.transactionalID else {
            guard let producer = takeProducer(for: waiter, .initProducer(request), &turn) else {
                return
            }
            let answer = ProducerAnswer(producer: producer, epoch: ProducerEpoch(0))
            return turn.answer(waiter, .initProducer(answer))
        }
        if let error = fault(in: request, id, turn.state) {
            return turn.answer(waiter, .initProducer(ProducerAnswer(error: error)))
        }
        guard let record = turn.state.transaction(id) else {
            guard let producer = takeProducer(for: waiter, .initProducer(request), &turn) else {
                return
            }
            let record = TransactionRecord(producer: producer, timeout: request.timeout)
            return raise(record, request, id, for: waiter, &turn)
        }
        switch record.phase {
        case .ongoing: fence(record, id, for: waiter, &turn)
        case .empty, .completeCommit, .completeAbort:
            let isKnown = request.epoch == .none || request.epoch == record.epoch
            guard record.isEpochExhausted, isKnown else {
                return raise(record, request, id, for: waiter, &turn)
            }
            rotate(record, request, id, for: waiter, &turn)
        case .prepareCommit, .prepareAbort:
            let answer = ProducerAnswer(error: .concurrentTransactions)
            turn.answer(waiter, .initProducer(answer))
        }
    }

    private func fault(
        in request: InitProducerRequest,
        _ id: ByteSlice,
        _ state: CoordinatorState
    ) -> CoordinatorError? {
        guard !id.isEmpty, id.count <= CoordinatorLimits.nameBytesMax else {
            return .invalidRequest
        }
        guard request.timeout > 0, request.timeout <= settings.timeoutMax else {
            return .invalidTransactionTimeout
        }
        if underWay.contains(id) { return .concurrentTransactions }
        guard let record = state.transaction(id) else {
            return state.transactionCount < CoordinatorLimits.transactionalIDsMax
                ? nil : .policyViolation
        }
        if record.phase.isPreparing { return .concurrentTransactions }
        guard request.producer != .none, record.epoch != .none else { return nil }
        let isCurrent = request.producer == record.producer
        // The response that replaced an exhausted producer ID may have been lost.
        let isFormer =
            request.producer == record.formerProducer && request.epoch.number >= Int16.max - 1
        return isCurrent || isFormer ? nil : .producerFenced
    }

    /// Bumps the epoch, or returns the current one to a retry (KIP-360).
    private mutating func raise(
        _ record: TransactionRecord,
        _ request: InitProducerRequest,
        _ id: ByteSlice,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        var next = record.begun(with: request.timeout)
        if request.epoch == .none || record.epoch == .none {
            next.epoch = record.epoch.raised
            next.formerEpoch = request.epoch == .none ? .none : record.epoch
        } else if request.epoch == record.epoch, request.producer == record.producer {
            next.epoch = record.epoch.raised
            next.formerEpoch = record.epoch
        } else if request.epoch != record.formerEpoch {
            let answer = ProducerAnswer(error: .producerFenced)
            return turn.answer(waiter, .initProducer(answer))
        }
        let answer = ProducerAnswer(producer: next.producer, epoch: next.epoch)
        propose(next, as: id, for: waiter, .initProducer(answer), &turn)
    }

    /// Replaces a producer ID whose epoch is exhausted.
    private mutating func rotate(
        _ record: TransactionRecord,
        _ request: InitProducerRequest,
        _ id: ByteSlice,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        precondition(record.isEpochExhausted, "replacing a producer ID that has epochs left")
        guard let producer = takeProducer(for: waiter, .initProducer(request), &turn) else {
            return
        }
        var next = record.begun(with: request.timeout)
        next.formerProducer = record.producer
        next.formerEpoch = request.epoch == .none ? .none : record.epoch
        next.producer = producer
        next.epoch = ProducerEpoch(0)
        let answer = ProducerAnswer(producer: next.producer, epoch: next.epoch)
        propose(next, as: id, for: waiter, .initProducer(answer), &turn)
    }

    /// Aborts the previous producer's open transaction and tells the new producer to retry.
    private mutating func fence(
        _ record: TransactionRecord,
        _ id: ByteSlice,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        let answer = ProducerAnswer(error: .concurrentTransactions)
        propose(record.abortedByFence, as: id, for: waiter, .initProducer(answer), &turn)
    }

    /// Returns an unused ID, or nil after queuing the request (or rejecting it if the queue is
    /// full).
    mutating func takeProducer(
        for waiter: CoordinatorWaiter,
        _ demand: ProducerDemand,
        _ turn: inout TransactionTurn
    ) -> ProducerID? {
        if let producer = producers.take() { return producer }
        guard producers.waiters.count < CoordinatorLimits.producerWaitersMax else {
            turn.answer(waiter, demand.answer.refused(.coordinatorNotAvailable))
            return nil
        }
        producers.waiters.append(ProducerWaiter(waiter: waiter, request: demand))
        guard !producers.isOrdered else { return nil }
        producers.isOrdered = true
        let count = CoordinatorLimits.producersPerBlock
        turn.propose(.takeProducers(count: count), then: .producers(count: count))
        return nil
    }

    /// Adopts the last `count` reserved IDs and resumes the waiting requests.
    mutating func receiveBlock(_ count: Int64, _ turn: inout TransactionTurn) {
        precondition(producers.isOrdered, "received producer IDs that were not requested")
        producers.isOrdered = false
        producers.end = settings.producerIDBase + turn.state.producersTaken
        producers.next = producers.end - count
        let waiters = producers.waiters
        producers.waiters = []
        for waiting in waiters {
            switch waiting.request {
            case .initProducer(let request): initProducer(request, for: waiting.waiter, &turn)
            case .end(let request): end(request, for: waiting.waiter, &turn)
            }
        }
    }

    mutating func refuseBlock(_ error: CoordinatorError, _ turn: inout TransactionTurn) {
        producers.isOrdered = false
        for waiting in producers.waiters {
            turn.answer(waiting.waiter, waiting.request.answer.refused(error))
        }
        producers.waiters = []
    }
}

extension ProducerEpoch {
    /// The next epoch, saturating at `Int16.max`.
    var raised: ProducerEpoch { ProducerEpoch(number == .max ? .max : number + 1) }
}

extension TransactionRecord {
    /// Returns the record reset for a new producer session; no transaction may be in progress.
    fileprivate func begun(with timeout: Int32) -> TransactionRecord {
        precondition(phase != .ongoing && !phase.isPreparing, "resetting an unfinished transaction")
        var next = self
        next.timeout = timeout
        next.phase = .empty
        next.partitions = []
        next.groups = []
        next.startedAt = -1
        return next
    }

    /// The record after the coordinator aborts an ongoing transaction and fences its epoch.
    var abortedByFence: TransactionRecord {
        precondition(phase == .ongoing, "only an ongoing transaction can be aborted by fencing")
        var next = self
        next.phase = .prepareAbort
        next.epoch = epoch.raised
        next.formerEpoch = .none
        return next
    }
}
