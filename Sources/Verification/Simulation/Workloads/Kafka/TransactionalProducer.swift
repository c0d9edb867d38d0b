internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A producer that writes to several partitions, and commits an offset, all or nothing.
///
/// Two have the same transactional ID: whoever begins fences the other off, who goes on for a while.
struct TransactionalProducer: StreamsClient {
    private enum State {
        case idle
        case ready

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
    private var identity = (producer: ProducerID.none, epoch: ProducerEpoch.none)
    private var request: UInt64?
    private var transaction: UInt64 = 0
    private var writes: [Write] = []

    /// The commit of an offset in the transaction, and the one that is to follow.
    private var commit: UInt64?
    private var offset: Int64 = 0

    private var committedInCalm = 0

    private var fetchedAt: UInt64 = 0

    init(id: Int, isRival: Bool, transactions: Int) {
        self.isRival = isRival
        self.id = ByteSlice("producer \(id)")
        group = ByteSlice("offsets \(id)")
        offsetPartition = Int32(1_000 + id)
        transactionsLeft = transactions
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
            let timeout = Int32(world.random.pick([500, 3_000]))
            request = ask(
                InitProducerIDRequest(transactionalID: id, transactionTimeoutMs: timeout),
                &world
            )
        case .ready: begin(&world)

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
        state = .writing
        write(&world)
    }

    /// One batch after the other in each partition.
    private mutating func write(_ world: inout StreamsWorld) {
        var busy: [Int] = []
        for place in writes.indices where !writes[place].isDone {
            let partition = writes[place].partition
            defer { busy.append(partition) }
            guard !busy.contains(partition), writes[place].request == nil else { continue }
            writes[place].request = world.ask(
                .produce(
                    world.partitions[partition].place,
                    writes[place].bytes,
                    transactionalID: id
                ),
                mayRepeat: true
            )
        }
        if busy.isEmpty { state = .committingOffset }
    }

    private mutating func commitOffset(_ world: inout StreamsWorld) {
        let number = world.newNumber()
        world.offsets.begin(number, of: offsetPartition, at: world.now)
        offset += 1
        commit = number
        let partition = TxnOffsetCommitRequest.Partition(
            index: 0,
            committedOffset: offset,
            committedMetadata: ByteSlice("\(number)")
        )
        let demand = TxnOffsetCommitRequest(
            transactionalID: id,
            groupID: group,
            producerID: identity.producer.number,
            producerEpoch: identity.epoch.number,
            topics: [.init(name: ByteSlice(SimulatedTopic.name), partitions: [partition])]
        )
        request = world.ask(demand, group: group)
    }

    private func ask(_ request: some CoordinatorRequest, _ world: inout StreamsWorld) -> UInt64 {
        let key = CoordinatorKey(name: id, isTransactional: true)
        return world.ask(.coordinator(key, request), mayRepeat: request is EndTxnRequest)
    }

    private mutating func end(_ isCommitted: Bool, _ world: inout StreamsWorld) {
        if isCommitted { world.transactions.note(transaction) { $0.wasToBeCommitted = true } }
        let demand = EndTxnRequest(
            transactionalID: id,
            producerID: identity.producer.number,
            producerEpoch: identity.epoch.number,
            committed: isCommitted
        )
        request = ask(demand, &world)
    }

    private mutating func fetchOffset(_ world: inout StreamsWorld) {
        fetchedAt = world.now
        let demand = OffsetFetchRequest(group: group, partitions: [0], requireStable: true)
        request = world.ask(demand, group: group)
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
        guard case .coordinator(let response, let error) = answer, !error.isRetriable else {
            return
        }
        switch response {
        case let response as InitProducerIDResponse where error == .none:
            try adopt(response.producerID, response.producerEpoch, &world)
        case let response as EndTxnResponse: try hearEnd(response, &world)
        case is TxnOffsetCommitResponse:
            state = .ending(isCommitted: error == .none && !world.random.happens(permille: 300))
        case let response as OffsetFetchResponse:
            world.marks.append(.transactionsOffsetFound)
            try world.found(response, base: offsetPartition, since: fetchedAt)
        default: return
        }
    }

    private mutating func adopt(
        _ producer: Int64,
        _ epoch: Int16,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        identity = (ProducerID(producer), ProducerEpoch(epoch))
        try world.given(identity.producer, identity.epoch)
        state = .ready
    }

    private mutating func hearAppend(
        _ answer: StreamsAnswer,
        _ place: Int,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        writes[place].request = nil
        guard case .produced(let result) = answer, !result.errorCode.isRetriable else { return }
        // Whoever is fenced off begins anew.
        guard result.errorCode == .none else {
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
            at: Offset(result.baseOffset)
        )
        writes[place].isDone = true
        let whole = UInt64(count + writes[place].count)
        world.transactions.note(transaction) { $0.records.append((partition, whole)) }
    }

    private mutating func hearEnd(
        _ answer: EndTxnResponse,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard case .ending(let isCommitted) = state else { return }
        // After an error the coordinator has decided, and the producer cannot know how.
        guard answer.errorCode == .none else { return state = .idle }
        world.marks.append(isCommitted ? .transactionCommitted : .transactionAborted)
        world.transactions.note(transaction) { $0.isCommitted = isCommitted }
        if let commit { world.offsets.end(commit, isTaken: isCommitted, at: world.now) }
        if isCommitted, world.isCalm { committedInCalm += 1 }
        try adopt(answer.producerID, answer.producerEpoch, &world)
    }
}
