internal import Bytes
internal import Checkers
internal import Coordinators
internal import Model
internal import Streams

/// A producer that writes to several partitions, and commits an offset, all or nothing.
///
/// Two have the same transactional ID: whoever begins fences the other off, who goes on for a while.
struct TransactionalProducer: StreamsClient {
    private enum State {
        case idle
        case ready
        case adding
        case writing
        case committingOffset
        case ending(isCommitted: Bool)
    }

    private struct Write {
        let partition: Int
        let bytes: ByteSlice
        let count: Int
        var request: UInt64?
        var isDone = false
    }

    private let id: ByteSlice

    /// Offsets are those of a group without members.
    private let group: ByteSlice

    /// Offsets of this group are judged apart from all others.
    private let offsetPartition: Int32

    /// It comes now and then to fence the other one off, and leaves it alone once everything is healed.
    private let isRival: Bool
    private var transactionsLeft: Int
    private var state = State.idle
    private var identity: ProducerIdentity
    private var request: UInt64?
    private var transaction: UInt64 = 0
    private var writes: [Write] = []

    /// The commit of an offset in the transaction, and the one that is to follow.
    private var commit: UInt64?
    private var offset: Int64 = 0

    /// By which offsets that come late are known; the front asks the coordinator for it.
    private var stamp = TransactionStamp.none
    private var committedInCalm = 0

    private var fetchedAt: UInt64 = 0

    init(id: Int, isRival: Bool, transactions: Int) {
        self.isRival = isRival
        self.id = ByteSlice("producer \(id)")
        group = ByteSlice("offsets \(id)")
        offsetPartition = Int32(1_000 + id)
        transactionsLeft = transactions
        identity = ProducerIdentity(transactionalID: self.id, producer: .none, epoch: .none)
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        // Whoever dies leaves his transaction open.
        if !world.isCalm, world.random.happens(permille: 5) { abandon() }
        guard request == nil else { return }
        switch state {
        case .idle:
            guard isWanted(in: world), !isRival || world.random.happens(permille: 40) else {
                return
            }
            let demand = InitProducerRequest(
                transactionalID: id,
                timeout: Int32(world.random.pick([500, 3_000]))
            )
            request = world.ask(.transact(id, .initProducer(demand)))
        case .ready: begin(&world)
        case .adding: add(&world)
        case .writing: write(&world)
        case .committingOffset: commitOffset(&world)
        case .ending(let isCommitted): end(isCommitted, &world)
        }
    }

    private func isWanted(in world: StreamsWorld) -> Bool {
        world.isCalm ? committedInCalm < 1 && !isRival : transactionsLeft > 0
    }

    private mutating func abandon() {
        state = .idle
        request = nil
        writes = []
    }

    private mutating func begin(_ world: inout StreamsWorld) {
        guard isWanted(in: world) else { return }
        if world.random.happens(permille: 300) { return fetchOffset(&world) }
        transactionsLeft -= 1
        transaction = world.newNumber()
        world.transactions.begin(transaction)
        commit = nil
        stamp = .none
        writes = []
        for partition in world.partitions.indices where world.random.happens(permille: 600) {
            var written: UInt64 = 0
            for _ in 0..<world.random.between(1...2) {
                let count = world.random.between(1...2)
                let bytes = SimulatedTopic.batch(
                    count,
                    from: written,
                    of: transaction,
                    by: SimulatedTopic.Signature(
                        producer: identity.producer,
                        epoch: identity.epoch,
                        sequence: Int32(written),
                        isTransactional: true
                    ),
                    in: &world
                )
                written += UInt64(count)
                writes.append(Write(partition: partition, bytes: bytes, count: count))
            }
        }
        state = .adding
        add(&world)
    }

    private mutating func add(_ world: inout StreamsWorld) {
        let places = writes.map(\.partition).map(SimulatedTopic.place)
        let demand = AddToTransactionRequest(
            identity: identity,
            partitions: places,
            groups: [group],
            raisesEpoch: true
        )
        request = world.ask(.transact(id, .add(demand)))
    }

    /// One batch after the other in each partition.
    private mutating func write(_ world: inout StreamsWorld) {
        var busy: [Int] = []
        for place in writes.indices where !writes[place].isDone {
            let partition = writes[place].partition
            defer { busy.append(partition) }
            guard !busy.contains(partition), writes[place].request == nil else { continue }
            writes[place].request = world.ask(
                .append(partition: partition, writes[place].bytes)
            )
        }
        if busy.isEmpty { state = .committingOffset }
    }

    private mutating func commitOffset(_ world: inout StreamsWorld) {
        guard stamp != .none else {
            request = world.ask(.transact(id, .describe(transactionalID: id)))
            return
        }
        let number = world.newNumber()
        world.offsets.begin(number, of: offsetPartition, at: world.now)
        offset += 1
        commit = number
        let commit = OffsetCommit(
            place: SimulatedTopic.place(0),
            offset: Offset(offset),
            metadata: ByteSlice("\(number)")
        )
        let demand = TransactionalCommitRequest(
            identity: MemberIdentity(group: group, member: .empty, generation: .none),
            offsets: OffsetsInTransaction(
                producer: identity.producer,
                epoch: identity.epoch,
                commits: [commit],
                stamp: stamp
            )
        )
        request = world.ask(.coordinate(group, .commitInTransaction(demand)))
    }

    private mutating func end(_ isCommitted: Bool, _ world: inout StreamsWorld) {
        if isCommitted { world.transactions.note(transaction) { $0.wasToBeCommitted = true } }
        let demand = EndTransactionRequest(
            identity: identity,
            isCommitted: isCommitted,
            raisesEpoch: true
        )
        request = world.ask(.transact(id, .end(demand)))
    }

    private mutating func fetchOffset(_ world: inout StreamsWorld) {
        fetchedAt = world.now
        let demand = FetchOffsetsRequest(
            group: group,
            places: [SimulatedTopic.place(0)],
            requiresStable: true
        )
        request = world.ask(.coordinate(group, .fetchOffsets(demand)))
    }

    func unfinished(in world: StreamsWorld) -> String? {
        isRival || committedInCalm > 0 ? nil : "a transactional producer has not committed"
    }
}

// What it hears.
extension TransactionalProducer {
    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        if let place = writes.firstIndex(where: { $0.request == number }) {
            return try hearAppend(answer, place, &world)
        }
        guard number == request else { return }
        request = nil
        switch answer {
        case .transaction(.initProducer(let answer)): try goOn(answer, &world)
        case .transaction(.add(let error)):
            guard let error else { return state = .writing }
            if !error.isPassing { state = .idle }
        case .transaction(.describe(nil, let record?)):
            let isOurs = record.producer == identity.producer && record.epoch == identity.epoch
            guard isOurs, record.phase == .ongoing else { return state = .idle }
            stamp = record.stamp
        case .transaction(.end(let answer)): try hearEnd(answer, &world)
        case .group(.commitOffsets(let results)):
            let error = results.first?.error
            guard error?.isPassing != true else { return }
            let mayCommit = error == nil && !world.random.happens(permille: 300)
            state = .ending(isCommitted: mayCommit)
        case .group(.fetchOffsets(nil, let offsets)):
            guard let found = offsets.first, found.error == nil else { return }
            world.marks.append(.transactionsOffsetFound)
            try world.offsets.found(
                UInt64(found.metadata.text),
                in: offsetPartition,
                from: fetchedAt,
                to: world.now
            )
        case .transaction, .group, .partition, .fetched, .refused, .unknown: return
        }
    }

    private mutating func goOn(
        _ answer: ProducerAnswer,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard answer.error == nil else { return }
        try world.given(answer.producer, answer.epoch)
        identity.producer = answer.producer
        identity.epoch = answer.epoch
        state = .ready
    }

    private mutating func hearAppend(
        _ answer: StreamsAnswer,
        _ place: Int,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        writes[place].request = nil
        guard case .partition(let result) = answer else { return }
        // Whoever is fenced off begins anew.
        guard case .success(.appended(let appended)) = result else {
            world.marks.append(.producerFenced)
            return abandon()
        }
        let partition = writes[place].partition
        let count = writes[..<place].filter { $0.partition == partition }.reduce(0) {
            $0 + $1.count
        }
        try world.partitions[partition].log.acknowledged(
            UInt64(count),
            of: transaction,
            at: appended.baseOffset
        )
        writes[place].isDone = true
        let whole = UInt64(count + writes[place].count)
        world.transactions.note(transaction) { $0.records.append((partition, whole)) }
    }

    private mutating func hearEnd(
        _ answer: ProducerAnswer,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard case .ending(let isCommitted) = state else { return }
        if let error = answer.error {
            // The fate of what was decided by others is theirs to know.
            if !error.isPassing { state = .idle }
            return
        }
        world.marks.append(isCommitted ? .transactionCommitted : .transactionAborted)
        world.transactions.note(transaction) { $0.isCommitted = isCommitted }
        if let commit { world.offsets.end(commit, isTaken: isCommitted, at: world.now) }
        if isCommitted, world.isCalm { committedInCalm += 1 }
        try goOn(answer, &world)
    }
}

extension CoordinatorError {
    /// To be tried again as it was; nothing is decided by it, and it may have been done.
    var isPassing: Bool {
        switch self {
        case .concurrentTransactions, .coordinatorNotAvailable, .coordinatorLoadInProgress,
            .notCoordinator, .unstableOffsetCommit:
            true
        default: false
        }
    }
}
