internal import Bytes
internal import Controller
internal import Coordinators
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

/// A transaction that is decided, and who has yet to hear of it.
struct Decision {
    let coordinator: GroupID

    /// A node that coordinates once more tells the same decision anew, and counts its answers anew.
    let term: Term
    let markers: TransactionMarkers
    var untoldPartitions: [TopicPartition]
    var untoldGroups: [ByteSlice]

    /// Nodes that have not answered yet.
    var openCount = 0

    var isToldToAll: Bool { untoldPartitions.isEmpty && untoldGroups.isEmpty }
}

// Markers: who coordinates a transaction tells who leads each of its partitions, and who coordinates each
// group whose offsets it has, until all have said that it is in their log.
extension KafkaFront {
    func announce(_ markers: TransactionMarkers, by coordinator: GroupID) {
        guard let term = desk.offices[coordinator]?.term else { return }
        let id = markers.identity.transactionalID
        transactions.decisions[id] = Decision(
            coordinator: coordinator,
            term: term,
            markers: markers,
            untoldPartitions: markers.partitions,
            untoldGroups: markers.groups
        )
        tell(id)
    }

    func passTimeForDecisions() {
        while let first = transactions.repetitions.first, first.at <= now {
            transactions.repetitions.removeFirst()
            if transactions.decisions[first.id]?.openCount == 0 { tell(first.id) }
        }
    }

    /// One question for each node that leads something of it.
    private func tell(_ id: ByteSlice) {
        guard let decision = transactions.decisions[id] else { return }
        refreshIndexes()
        var letters = Letters(decision)
        var gone: [TopicPartition] = []
        for place in decision.untoldPartitions {
            if let group = topics[place.topic]?.group(of: place.partition)?.group {
                letters.add(place, to: shard.leader(of: group)?.node)
            } else {
                gone.append(place)
            }
        }
        for group in decision.untoldGroups {
            letters.add(group, to: coordinator(of: group))
        }
        transactions.decisions[id]?.openCount = letters.all.count + (gone.isEmpty ? 0 : 1)
        if !gone.isEmpty { makeSure(gone, of: decision) }
        for letter in letters.all {
            ask(letter.question, of: letter.node) { [weak self] reply in
                let isTold = reply.codes.map(\.endsTelling)
                let partitions = zip(letter.question.partitions, isTold)
                let groups = zip(
                    letter.question.groups,
                    isTold.suffix(letter.question.groups.count)
                )
                self?.hear(
                    of: decision,
                    partitions.filter { $0.1 }.map { $0.0 },
                    groups.filter { $0.1 }.map { $0.0 }
                )
            }
        }
        if letters.all.isEmpty, gone.isEmpty { tellLater(id) }
    }

    private func tellLater(_ id: ByteSlice) {
        transactions.repetitions.append((now + Limits.markerRepetitionNanoseconds, id))
    }

    /// A node has said whom it has told.
    private func hear(of asked: Decision, _ partitions: [TopicPartition], _ groups: [ByteSlice]) {
        let id = asked.markers.identity.transactionalID
        guard var decision = transactions.decisions[id], decision.term == asked.term,
            decision.markers.stamp == asked.markers.stamp
        else { return }
        decision.openCount -= 1
        let (told, toldGroups) = (Set(partitions), Set(groups))
        decision.untoldPartitions.removeAll { told.contains($0) }
        decision.untoldGroups.removeAll { toldGroups.contains($0) }
        transactions.decisions[id] = decision.isToldToAll ? nil : decision
        if !decision.isToldToAll, decision.openCount == 0 { tellLater(id) }
        guard !partitions.isEmpty || !groups.isEmpty else { return }
        let written = TransactionRequest.markersWritten(
            decision.markers.identity,
            partitions: partitions,
            groups: groups
        )
        consult(decision.coordinator, written) { _ in }
    }

    /// A partition that is no more needs no marker; but this node may not have heard of its topic yet.
    private func makeSure(_ gone: [TopicPartition], of decision: Decision) {
        catchUpWithControl { front, isSure in
            let missing = gone.filter { front.topics[$0.topic]?.group(of: $0.partition) == nil }
            front.hear(of: decision, isSure ? missing : [], [])
        }
    }
}

/// What each node is told of a decision.
private struct Letters {
    private(set) var all: [(node: NodeID, question: TransactionQuestion)] = []
    private let question: TransactionQuestion

    init(_ decision: Decision) {
        question = TransactionQuestion(
            verb: decision.markers.isCommitted ? .commit : .abort,
            identity: decision.markers.identity,
            raisesEpoch: decision.markers.raisesEpoch,
            coordinatorEpoch: Int32(clamping: decision.term.number),
            stamp: decision.markers.stamp
        )
    }

    mutating func add(_ place: TopicPartition, to node: NodeID?) {
        if let letter = letter(to: node) { all[letter].question.partitions.append(place) }
    }

    mutating func add(_ group: ByteSlice, to node: NodeID?) {
        if let letter = letter(to: node) { all[letter].question.groups.append(group) }
    }

    /// Nil if nobody leads: it is told when somebody does.
    private mutating func letter(to node: NodeID?) -> Int? {
        guard let node else { return nil }
        if let place = all.firstIndex(where: { $0.node == node }) { return place }
        all.append((node, question))
        return all.count - 1
    }
}

extension KafkaErrorCode {
    /// Whether who was told a decision need not hear it again: it is in the log, or a later epoch is.
    fileprivate var endsTelling: Bool {
        [.none, .invalidProducerEpoch, .transactionCoordinatorFenced].contains(self)
    }
}

// On the side of who is told.
extension KafkaFront {
    func write(
        _ question: TransactionQuestion,
        _ answer: @escaping (TransactionReply) -> Void
    ) {
        refreshIndexes()
        let isCommitted = question.verb == .commit
        let gathering = Gathering<KafkaErrorCode>(count: question.placeCount) {
            answer(TransactionReply($0))
        }
        let marker = TransactionMarker(
            producerID: question.identity.producer,
            producerEpoch: question.identity.epoch,
            verdict: isCommitted ? .commit : .abort,
            coordinatorEpoch: question.coordinatorEpoch,
            timestamp: wallTime,
            isEpochOwn: question.raisesEpoch,
            stamp: question.stamp.number
        )
        for (number, place) in question.partitions.enumerated() {
            write(marker, to: place) { gathering.put($0, at: number) }
        }
        let offsets = OffsetsMarker(
            producer: question.identity.producer,
            epoch: question.identity.epoch,
            isCommitted: isCommitted,
            stamp: question.stamp
        )
        for (number, group) in question.groups.enumerated() {
            let place = question.partitions.count + number
            let error = ask(group, .endOffsets(group: group, offsets)) { answer in
                guard case .endOffsets(let error) = answer else { return }
                gathering.put(error.code, at: place)
            }
            if let error { gathering.put(error.code, at: place) }
        }
    }

    /// Puts a transaction's end into the log of a partition that this node leads.
    func write(
        _ marker: TransactionMarker,
        to place: TopicPartition,
        _ hear: @escaping (KafkaErrorCode) -> Void
    ) {
        guard let group = topics[place.topic]?.group(of: place.partition)?.group else {
            return hear(.unknownTopicOrPartition)
        }
        guard shard.servingTerm(group) != nil else { return hear(.notLeaderOrFollower) }
        let number = desk.expect { result in
            switch result {
            case .streams(.partition(.success)): hear(.none)
            case .streams(.partition(.failure(let refusal))): hear(refusal.code)
            case .refused(let refusal): hear(refusal.code)
            default: hear(.unknownServerError)
            }
        }
        shard.propose(
            .changePartition,
            body: PartitionCommand.writeMarker(marker).encoded,
            to: group,
            for: .ofStreams(Self.ownConnection, request: number)
        )
        requestTurn()
    }
}
