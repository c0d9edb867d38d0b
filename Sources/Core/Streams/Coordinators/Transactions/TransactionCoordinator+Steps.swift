internal import MartletModel

// Handles AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
extension TransactionCoordinator {
    mutating func add(
        _ request: AddToTransactionRequest,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        let id = request.identity.transactionalID
        guard let record = turn.state.transaction(id) else {
            let error: CoordinatorError = id.isEmpty ? .invalidRequest : .invalidProducerIDMapping
            return turn.answer(waiter, .add(error))
        }
        if let error = fault(in: request.identity, record) {
            return turn.answer(waiter, .add(error))
        }
        guard !isBusy(id, record) else { return turn.answer(waiter, .add(.concurrentTransactions)) }
        var next = record
        if record.phase != .ongoing {
            next.phase = .ongoing
            next.partitions = []
            next.groups = []
            next.startTime = turn.now
            next.startedAt = turn.wallTime
        }
        next.raisesEpoch = request.raisesEpoch
        next.partitions.unite(with: request.partitions)
        next.groups.unite(with: request.groups)
        // A retry changes nothing and needs no proposal.
        guard next != record else { return turn.answer(waiter, .add(nil)) }
        guard
            next.partitions.count + next.groups.count <= CoordinatorLimits.transactionPartitionsMax,
            next.partitions.allSatisfy({ $0.topic.count <= CoordinatorLimits.nameBytesMax }),
            next.groups.allSatisfy({ $0.count <= CoordinatorLimits.nameBytesMax })
        else { return turn.answer(waiter, .add(.invalidRequest)) }
        propose(next, as: id, for: waiter, .add(nil), &turn)
    }

    private func fault(
        in identity: ProducerIdentity,
        _ record: TransactionRecord
    ) -> CoordinatorError? {
        // EndTxn hands out the next producer ID before the markers of the previous one are written.
        if record.nextProducer != .none, identity.producer == record.nextProducer {
            return .concurrentTransactions
        }
        guard identity.producer == record.producer else { return .invalidProducerIDMapping }
        return identity.epoch == record.epoch ? nil : .producerFenced
    }

    func verified(
        _ places: [TopicPartition],
        _ identity: ProducerIdentity,
        _ turn: TransactionTurn
    ) -> [PartitionResult] {
        let record = turn.state.transaction(identity.transactionalID)
        let common = obstacle(to: identity, record)
        return places.map { place in
            let isIn = record?.phase == .ongoing && record?.partitions.holds(place) == true
            return PartitionResult(
                place: place,
                error: common ?? (isIn ? nil : .transactionAbortable)
            )
        }
    }

    func verified(
        _ group: ByteSlice,
        _ identity: ProducerIdentity,
        _ turn: TransactionTurn
    ) -> CoordinatorError? {
        let record = turn.state.transaction(identity.transactionalID)
        if let obstacle = obstacle(to: identity, record) { return obstacle }
        let isIn = record?.phase == .ongoing && record?.groups.contains(group) == true
        return isIn ? nil : .transactionAbortable
    }

    private func obstacle(
        to identity: ProducerIdentity,
        _ record: TransactionRecord?
    ) -> CoordinatorError? {
        guard let record else { return .invalidProducerIDMapping }
        if let fault = fault(in: identity, record) { return fault }
        return isBusy(identity.transactionalID, record) ? .concurrentTransactions : nil
    }

    mutating func end(
        _ request: EndTransactionRequest,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        let id = request.identity.transactionalID
        guard let record = turn.state.transaction(id) else {
            let error: CoordinatorError = id.isEmpty ? .invalidRequest : .invalidProducerIDMapping
            return turn.answer(waiter, .end(ProducerAnswer(error: error)))
        }
        let isRepeated = request.isRepeated(of: record)
        if !isRepeated, let error = fault(in: request.identity, record) {
            return turn.answer(waiter, .end(ProducerAnswer(error: error)))
        }
        guard !underWay.contains(id) else {
            return turn.answer(waiter, .end(ProducerAnswer(error: .concurrentTransactions)))
        }
        switch record.outcome(of: request, isRepeated: isRepeated) {
        case .refused(let error): turn.answer(waiter, .end(ProducerAnswer(error: error)))
        case .known:
            let answer = ProducerAnswer(producer: record.producer, epoch: record.epoch)
            turn.answer(waiter, .end(answer))
        case .decide: decide(request, record, for: waiter, &turn)
        }
    }

    private mutating func decide(
        _ request: EndTransactionRequest,
        _ record: TransactionRecord,
        for waiter: CoordinatorWaiter,
        _ turn: inout TransactionTurn
    ) {
        precondition(!record.phase.isPreparing, "deciding a transaction twice")
        var next = record
        if record.phase != .ongoing {
            next.partitions = []
            next.groups = []
            next.startTime = turn.now
            next.startedAt = turn.wallTime
        }
        if request.isCommitted, turn.wallTime >= 0 {
            // Group time leaves out the time without a leader, which `decidedAt` must include.
            next.startedAt = max(0, turn.wallTime - (turn.now.number - next.startTime.number))
        }
        next.phase = request.isCommitted ? .prepareCommit : .prepareAbort
        next.raisesEpoch = request.raisesEpoch
        var answer = ProducerAnswer(producer: record.producer, epoch: record.epoch)
        if request.raisesEpoch {
            if record.isEpochExhausted {
                guard let producer = takeProducer(for: waiter, .end(request), &turn) else { return }
                next.nextProducer = producer
            }
            next.formerProducer = record.producer
            next.formerEpoch = record.epoch
            next.epoch = record.epoch.raised
            answer = next.producerWhenComplete
        }
        let id = request.identity.transactionalID
        propose(next, as: id, for: waiter, .end(answer), &turn)
    }
}

extension EndTransactionRequest {
    /// Whether this is a retry of the EndTxn that bumped the epoch (KIP-890).
    fileprivate func isRepeated(of record: TransactionRecord) -> Bool {
        raisesEpoch && record.raisesEpoch && record.formerEpoch != .none
            && identity.producer == record.formerProducer && identity.epoch == record.formerEpoch
    }
}

private enum EndOutcome {
    case decide

    /// The transaction already completed with the requested outcome.
    case known
    case refused(CoordinatorError)
}

extension TransactionRecord {
    /// The producer ID and epoch for the next transaction.
    fileprivate var producerWhenComplete: ProducerAnswer {
        nextProducer == .none
            ? ProducerAnswer(producer: producer, epoch: epoch)
            : ProducerAnswer(producer: nextProducer, epoch: ProducerEpoch(0))
    }

    fileprivate func outcome(
        of request: EndTransactionRequest,
        isRepeated: Bool
    ) -> EndOutcome {
        // A commit that lost the race against the timeout. Kafka Streams recovers from PRODUCER_FENCED,
        // but not from INVALID_TXN_STATE (KAFKA-20785).
        if isRepeated, request.isCommitted, phase == .prepareAbort || phase == .completeAbort {
            return .refused(.producerFenced)
        }
        switch phase {
        case .ongoing: return isRepeated ? .refused(.invalidTransactionState) : .decide
        case .prepareCommit, .prepareAbort:
            // The request ends the next transaction, which has to wait for this one (KAFKA-18464).
            if request.raisesEpoch, !isRepeated { return .refused(.concurrentTransactions) }
            return .refused(
                isCommitted == request.isCommitted
                    ? .concurrentTransactions : .invalidTransactionState
            )
        case .completeCommit, .completeAbort:
            let isTheSame = isCommitted == request.isCommitted
            guard request.raisesEpoch else {
                return isTheSame ? .known : .refused(.invalidTransactionState)
            }
            if isRepeated { return isTheSame ? .known : .refused(.invalidTransactionState) }
            // An empty transaction can be aborted but not committed.
            return request.isCommitted ? .refused(.invalidTransactionState) : .decide
        case .empty:
            return request.raisesEpoch && !request.isCommitted && !isRepeated
                ? .decide : .refused(.invalidTransactionState)
        }
    }
}

extension [TopicPartition] {
    /// Finds a partition by binary search; the array must be sorted.
    fileprivate func holds(_ place: TopicPartition) -> Bool {
        var rest = self[...]
        while let middle = rest.indices.dropFirst(rest.count / 2).first {
            if rest[middle] == place { return true }
            rest = rest[middle] < place ? rest[(middle + 1)...] : rest[..<middle]
        }
        return false
    }

    /// Forms the sorted union without duplicates.
    fileprivate mutating func unite(with others: [TopicPartition]) {
        self = (self + others).sorted().withoutRepetitions
    }
}

extension [ByteSlice] {
    fileprivate mutating func unite(with others: [ByteSlice]) {
        self = (self + others).sorted().withoutRepetitions
    }
}

extension Array where Element: Equatable {
    /// The distinct elements; the array must be sorted.
    fileprivate var withoutRepetitions: [Element] {
        var unique: [Element] = []
        for element in self where unique.last != element { unique.append(element) }
        return unique
    }
}
