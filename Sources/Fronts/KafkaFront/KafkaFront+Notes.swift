internal import Bytes
internal import Controller
internal import Coordinators
public import Groups
internal import KafkaWire
internal import Model

/// Who waits for another node's answer.
struct OpenQuestions {
    private struct Open {
        let question: TransactionQuestion
        let hear: (TransactionReply) -> Void
    }

    var quorum: QuorumForwarder
    private var open: [UInt64: Open] = [:]
    private var lastNumber: UInt64

    /// In the order in which they were asked; all wait equally long.
    private var deadlines: ArraySlice<(at: Instant, number: UInt64)> = []

    /// Answers to questions of an earlier start must not seem to be of this one's.
    init(boots: UInt64) {
        lastNumber = boots << 40
        quorum = QuorumForwarder(boots: boots)
    }

    var isFull: Bool { open.count >= Limits.questionsMax }

    mutating func ask(
        _ question: TransactionQuestion,
        until deadline: Instant,
        _ hear: @escaping (TransactionReply) -> Void
    ) -> UInt64 {
        lastNumber += 1
        open[lastNumber] = Open(question: question, hear: hear)
        deadlines.append((deadline, lastNumber))
        return lastNumber
    }

    /// Nil if it was answered before, or not asked by this start of the node.
    mutating func take(
        _ number: UInt64,
        _ reply: TransactionReply
    ) -> ((TransactionReply) -> Void)? {
        guard open[number]?.question.placeCount == reply.codes.count else { return nil }
        return open.removeValue(forKey: number)?.hear
    }

    /// One that was not answered in time.
    mutating func takeOverdue(at now: Instant) -> (() -> Void)? {
        while let first = deadlines.first, first.at <= now {
            deadlines.removeFirst()
            guard let overdue = open.removeValue(forKey: first.number) else { continue }
            return { overdue.hear(TransactionReply(.networkException, to: overdue.question)) }
        }
        return nil
    }
}

// Between the fronts of nodes.
extension KafkaFront {
    /// Asks a node, which may be this one; nobody is asked if no leader is known.
    func ask(
        _ question: TransactionQuestion,
        of target: NodeID?,
        _ hear: @escaping (TransactionReply) -> Void
    ) {
        guard let target, !questions.isFull else {
            return hear(TransactionReply(.coordinatorNotAvailable, to: question))
        }
        guard target != node else { return serve(question, hear) }
        let deadline = now + Limits.questionNanoseconds
        let number = questions.ask(question, until: deadline, hear)
        shard.send(TransactionNote.question(number, question).bytes, to: target)
        requestTurn()
    }

    /// What the fronts of other nodes have said.
    public func hear(_ notes: [PeerNote]) {
        for note in notes { hear(note) }
        flushAll()
    }

    private func hear(_ note: PeerNote) {
        if note.bytes == EndpointRecovery.request { return registerAgain() }
        do {
            if let message = try QuorumMessage.decode(note.bytes) {
                return receive(message, from: note.node)
            }
            switch try TransactionNote(decoding: note.bytes) {
            case .question(let number, let question):
                serve(question) { [weak self] reply in
                    guard let self else { return }
                    shard.send(TransactionNote.answer(number, reply).bytes, to: note.node)
                    requestTurn()
                }
            case .answer(let number, let reply): questions.take(number, reply)?(reply)
            }
        } catch {
            // Of a node with another version: whoever asked hears nothing, and asks again.
            counters.badRequests &+= 1
        }
    }

    func requestLostEndpoints() {
        for peer in endpointRecovery.nodesToAsk(in: shard.metadata, now: now)
        where peer != node && !shard.isDown(peer) {
            shard.send(EndpointRecovery.request, to: peer)
            requestTurn()
        }
    }

    /// Repeats this node's current registration; the read keeps it from repeating an outdated one.
    private func registerAgain() {
        guard endpointRecovery.shouldRegister(now: now) else { return }
        catchUpWithControl { front, isCurrent in
            guard isCurrent, let record = front.shard.metadata?.node(front.node),
                !record.hasLostKafkaEndpoints
            else { return }
            front.shard.propose(.nodeRegistered(record))
            front.requestTurn()
        }
    }

    func passTimeForQuestions() {
        while let hearNothing = questions.takeOverdue(at: now) { hearNothing() }
        while let pending = questions.quorum.takeExpired(at: now) { replyQuorum(to: pending) }
    }

    func serve(
        _ question: TransactionQuestion,
        _ answer: @escaping (TransactionReply) -> Void
    ) {
        switch question.verb {
        case .add: add(question, answer)
        case .verify: verify(question, answer)
        case .commit, .abort: write(question, answer)
        }
    }

    private func add(
        _ question: TransactionQuestion,
        _ answer: @escaping (TransactionReply) -> Void
    ) {
        let request = AddToTransactionRequest(
            identity: question.identity,
            partitions: question.partitions,
            groups: question.groups,
            raisesEpoch: question.raisesEpoch
        )
        let id = question.identity.transactionalID
        consult(id, .add(request)) { [weak self] outcome in
            var reply = TransactionReply(outcome.error.code, to: question)
            reply.stamp = self?.stamp(of: id) ?? .none
            answer(reply)
        }
    }

    private func verify(
        _ question: TransactionQuestion,
        _ answer: @escaping (TransactionReply) -> Void
    ) {
        let id = question.identity.transactionalID
        let requests: [TransactionRequest] =
            (question.partitions.isEmpty ? [] : [.verify(question.identity, question.partitions)])
            + question.groups.map { .verifyOffsets(question.identity, group: $0) }
        let gathering = Gathering<[KafkaErrorCode]>(count: requests.count) { [weak self] codes in
            answer(TransactionReply(codes.flatMap { $0 }, stamp: self?.stamp(of: id) ?? .none))
        }
        for (place, request) in requests.enumerated() {
            consult(id, request) { outcome in
                if case .success(.verify(let results)) = outcome {
                    gathering.put(results.map(\.error.code), at: place)
                } else {
                    let isOfPartitions = !question.partitions.isEmpty && place == 0
                    let count = isOfPartitions ? question.partitions.count : 1
                    let codes = Array(repeating: outcome.error.code, count: count)
                    gathering.put(codes, at: place)
                }
            }
        }
    }

    /// Of the ID's transaction as it is now.
    private func stamp(of id: ByteSlice) -> TransactionStamp {
        guard let group = coordinatorGroup(of: id) else { return .none }
        return shard.coordinator(group)?.transaction(id)?.stamp ?? .none
    }
}
