internal import MartletModel

/// The markers still outstanding for one version of a transaction record.
struct Telling: Sendable, Equatable {
    let version: UInt64
    var untoldPartitions: Set<TopicPartition>
    var untoldGroups: Set<ByteSlice>

    var isOver: Bool { untoldPartitions.isEmpty && untoldGroups.isEmpty }
}

/// The schedule and progress of the scans for timeouts and expired IDs.
struct TransactionCheck: Sendable {
    var timeoutsAt: GroupTime
    var idsAt: GroupTime
    var idsLeft: ArraySlice<ByteSlice> = []

    /// The next time to recheck proposals of unknown outcome.
    var lookedAt = GroupTime.zero

    init(timeoutsAt: GroupTime, idsAt: GroupTime) {
        self.timeoutsAt = timeoutsAt
        self.idsAt = idsAt
    }
}

// Writes markers, aborts timed-out transactions and expires idle IDs.
extension TransactionCoordinator {
    /// Requests a decided transaction's markers, and proposes completion once all are written.
    mutating func goOn(_ id: ByteSlice, _ turn: inout TransactionTurn) {
        guard let record = turn.state.transaction(id), record.phase.isPreparing else {
            telling[id] = nil
            return
        }
        guard !underWay.contains(id) else { return }
        if telling[id]?.version != record.version {
            telling[id] = Telling(
                version: record.version,
                untoldPartitions: Set(record.partitions),
                untoldGroups: Set(record.groups)
            )
            tell(record, id, &turn)
        }
        guard telling[id]?.isOver == true else { return }
        propose(record.completed, as: id, for: nil, .markersWritten, &turn)
    }

    func tell(_ record: TransactionRecord, _ id: ByteSlice, _ turn: inout TransactionTurn) {
        precondition(record.phase.isPreparing, "writing markers for an undecided transaction")
        guard !record.partitions.isEmpty || !record.groups.isEmpty else { return }
        let markers = TransactionMarkers(
            identity: ProducerIdentity(
                transactionalID: id,
                producer: record.producer,
                epoch: record.epoch
            ),
            isCommitted: record.isCommitted,
            raisesEpoch: record.raisesEpoch,
            stamp: record.stamp,
            partitions: record.partitions,
            groups: record.groups,
            decidedAt: record.decidedAt
        )
        turn.effects.append(.writeMarkers(markers))
    }

    mutating func hear(
        _ identity: ProducerIdentity,
        _ partitions: [TopicPartition],
        _ heardGroups: [ByteSlice],
        _ turn: inout TransactionTurn
    ) {
        let id = identity.transactionalID
        guard let record = turn.state.transaction(id), record.producer == identity.producer,
            record.epoch == identity.epoch, telling[id]?.version == record.version
        else { return }
        for place in partitions { telling[id]?.untoldPartitions.remove(place) }
        for group in heardGroups { telling[id]?.untoldGroups.remove(group) }
        goOn(id, &turn)
    }

    mutating func abortWhatTakesTooLong(_ turn: inout TransactionTurn) {
        guard check.timeoutsAt <= turn.now else { return }
        check.timeoutsAt = turn.now + settings.timeoutCheckInterval
        for id in turn.state.transactionalIDs where !underWay.contains(id) {
            guard let record = turn.state.transaction(id), record.phase == .ongoing,
                record.startTime + Int64(record.timeout) <= turn.now
            else { continue }
            propose(record.abortedByTimeout, as: id, for: nil, .markersWritten, &turn)
        }
    }

    mutating func forgetWhatIsUnused(_ turn: inout TransactionTurn) {
        if check.idsLeft.isEmpty, check.idsAt <= turn.now {
            check.idsAt = turn.now + settings.idCheckInterval
            check.idsLeft = turn.state.transactionalIDs[...]
        }
        for id in check.idsLeft.prefix(CoordinatorLimits.transactionsCheckedAtOnce)
        where !underWay.contains(id) {
            guard let record = turn.state.transaction(id),
                record.isForgettable(at: turn.now, after: settings.idRetention)
            else { continue }
            turn.propose(
                .forgetTransaction(id, retention: settings.idRetention),
                then: .forgotten
            )
        }
        check.idsLeft = check.idsLeft.dropFirst(CoordinatorLimits.transactionsCheckedAtOnce)
    }

    /// Sorted by transactional ID.
    func list(_ filter: TransactionFilter, _ turn: TransactionTurn) -> [ListedTransaction] {
        turn.state.transactionalIDs.compactMap { id in
            guard let record = turn.state.transaction(id), filter.lists(record, now: turn.now)
            else {
                return nil
            }
            return ListedTransaction(
                transactionalID: id,
                producer: record.producer,
                phase: record.phase
            )
        }
    }
}

extension TransactionFilter {
    fileprivate func lists(_ record: TransactionRecord, now: GroupTime) -> Bool {
        let isUnderWay = record.phase == .ongoing || record.phase.isPreparing
        let duration = isUnderWay ? now.number - record.startTime.number : -1
        return (phases.isEmpty || phases.contains(record.phase))
            && (producerIDs.isEmpty || producerIDs.contains(record.producer))
            && (durationMin < 0 || duration >= durationMin)
    }
}

extension TransactionRecord {
    /// The record after the coordinator aborts a transaction that timed out.
    ///
    /// With `transaction.version` 2 the producer's own abort then counts as a retry and returns the new epoch,
    /// so it can continue (KIP-890). Older producers, and one that has run out of epochs, are fenced.
    fileprivate var abortedByTimeout: TransactionRecord {
        var next = abortedByFence
        guard raisesEpoch, !isEpochExhausted else { return next }
        next.formerProducer = producer
        next.formerEpoch = epoch
        return next
    }

    /// The record after all markers are written; the transaction must be decided.
    fileprivate var completed: TransactionRecord {
        precondition(phase.isPreparing, "completing an undecided transaction")
        var next = self
        next.phase = isCommitted ? .completeCommit : .completeAbort
        next.partitions = []
        next.groups = []
        next.startedAt = -1
        if nextProducer != .none {
            next.producer = nextProducer
            next.epoch = ProducerEpoch(0)
            next.nextProducer = .none
        }
        return next
    }
}
