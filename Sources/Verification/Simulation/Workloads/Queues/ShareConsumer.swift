internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A member of the share group, which accepts, releases, rejects, renews or abandons the records that it gets.
///
/// It keeps a session with every node and asks them at random, so it also meets leaders that have been deposed.
final class ShareConsumer: SimulationComponent {
    private typealias Kind = ShareAcknowledgement.Kind

    private struct Held {
        let partition: Int32
        let offset: Offset
        let hasRecord: Bool
    }

    private typealias Decision = (record: Held, kind: Kind)

    private final class Session {
        weak var connection: KafkaConnection?
        var epoch: Int32 = 0
        var partitions: [Int32] = []
        var forgotten: [Int32] = []
        var held: [Held] = []
        var isBusy = false
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let ledger: ShareLedger
    private let name: String
    private let library: KafkaClient
    private var random: SeededGenerator
    private var memberEpoch: Int32 = 0
    private var assignment: ShareGroupHeartbeatResponse.TopicPartitions?
    private var sessions: [Session]

    init(number: Int, _ network: ClientNetwork, ledger: ShareLedger) {
        context = network.context
        self.network = network
        self.ledger = ledger
        name = "share consumer \(number)"
        library = KafkaClient(network, name: name)
        random = SeededGenerator(seed: context.options.seed, subsystem: "decisions of \(name)")
        sessions = network.cluster.nodes.map { _ in Session() }
    }

    func start() {
        heartbeat()
        wake()
    }

    private func heartbeat() {
        guard clientsAreActive else { return }
        let request = ShareGroupHeartbeatRequest(
            groupID: QueueWorkload.group,
            memberID: ByteSlice(name),
            memberEpoch: isFaulty && memberEpoch > 0 && random.happens(permille: 50)
                ? -1 : memberEpoch,
            subscribedTopicNames: memberEpoch == 0 ? [ByteSlice(SimulatedTopic.name)] : nil
        )
        let key = CoordinatorKey(name: QueueWorkload.group)
        let call = StreamsCall(number: 0, request: .coordinator(key, request), mayRepeat: true)
        library.send([call]) { [self] _, answer in
            schedule(after: 200_000_000) { self.heartbeat() }
            guard case .coordinator(let response as ShareGroupHeartbeatResponse, let code) = answer,
                !code.isRetriable
            else { return }
            memberEpoch = code == .none ? max(0, response.memberEpoch) : 0
            if let assigned = response.assignment { assignment = assigned.topicPartitions.first }
        }
    }

    private func wake() {
        guard clientsAreActive else { return }
        // A stall outlasts the member's locks.
        let isStalled = isFaulty && random.happens(permille: 3)
        let pause =
            isStalled ? QueueWorkload.lockMilliseconds * 1_500_000 : random.between(1...30_000_000)
        schedule(after: pause) { self.wake() }
        guard let assignment,
            let node = network.cluster.reachableNodes.randomElement(using: &random),
            !sessions[node.index].isBusy
        else { return }
        if sessions[node.index].connection?.isOpen != true { connect(to: node) }
        let session = sessions[node.index]
        guard let connection = session.connection else { return }
        if isFaulty, random.happens(permille: 10) { return connection.close() }
        let decisions = session.epoch == 0 ? [] : decide(session.held.take())
        let isRenewal = decisions.contains { $0.kind == .renew }
        let isFinal = isFaulty && session.epoch > 0 && random.happens(permille: 10)
        session.isBusy = true
        if isRenewal || isFinal || !decisions.isEmpty && random.happens(permille: 300) {
            acknowledge(decisions, of: assignment.topicID, in: session, isFinal: isFinal)
        } else {
            fetch(assignment, acknowledging: decisions, in: session)
        }
    }

    /// Records that an earlier session acquired may still be acknowledged in the new one.
    private func connect(to node: SimulatedNode) {
        let session = Session()
        session.held = sessions[node.index].held
        let connection = KafkaConnection(network, to: node, from: name)
        session.connection = connection
        if options.streams.requiresLogin {
            connection?.logIn(saltedPassword: SimulatedUser.saltedPassword)
        }
        sessions[node.index] = session
    }

    /// Returns at most one decision per offset, in offset order; an abandoned record gets none.
    private func decide(_ held: [Held]) -> [Decision] {
        var decisions: [Decision] = []
        for record in held.sorted(by: { ($0.partition, $0.offset) < ($1.partition, $1.offset) }) {
            if let last = decisions.last?.record,
                (last.partition, last.offset) == (record.partition, record.offset)
            {
                continue
            }
            let draw = isFaulty ? random.below(100) : 99
            guard draw >= 4 else { continue }
            // Without a limit, most deliveries fail, so that records get as far as their slow retries.
            let (rejects, releases) =
                options.streams.queue?.deliveryLimit == nil ? (0, 75) : (16, 36)
            let kind: Kind =
                draw < 6 ? .renew : draw < rejects ? .reject : draw < releases ? .release : .accept
            decisions.append((record, record.hasRecord ? kind : .gap))
            if record.hasRecord, let verdict = kind.verdict {
                ledger[record.partition].sent(verdict, on: record.offset)
            }
        }
        return decisions
    }

    private func acknowledge(
        _ decisions: [Decision],
        of topic: KafkaUUID,
        in session: Session,
        isFinal: Bool
    ) {
        let partitions = Set(decisions.map(\.record.partition)).sorted().map { index in
            let batches = decisions.filter { $0.record.partition == index }.map {
                ShareAcknowledgeRequest.AcknowledgementBatch(
                    firstOffset: $0.record.offset.number,
                    lastOffset: $0.record.offset.number,
                    acknowledgeTypes: [$0.kind.rawValue]
                )
            }
            return ShareAcknowledgeRequest.Partition(index: index, acknowledgementBatches: batches)
        }
        let request = ShareAcknowledgeRequest(
            groupID: QueueWorkload.group,
            memberID: ByteSlice(name),
            shareSessionEpoch: isFinal ? -1 : session.epoch,
            isRenewAck: decisions.contains { $0.kind == .renew },
            topics: [.init(topicID: topic, partitions: partitions)]
        )
        session.connection?.send(request, timeout: 3_000_000_000) {
            [self] (response: ShareAcknowledgeResponse?) in
            guard let response else { return session.isBusy = false }
            try settle(decisions, in: session, sessionError: response.errorCode) { index in
                response.topics.flatMap(\.partitions).first { $0.index == index }?.errorCode
            }
            if isFinal { session.epoch = 0 }
        }
    }

    private func fetch(
        _ assignment: ShareGroupHeartbeatResponse.TopicPartitions,
        acknowledging decisions: [Decision],
        in session: Session
    ) {
        var named = decisions.map(\.record.partition)
        if session.epoch == 0 || session.partitions.isEmpty || random.happens(permille: 100) {
            (session.partitions, session.forgotten) = (assignment.partitions, [])
            named += assignment.partitions
        }
        let partitions = Set(named).sorted().map { index in
            let batches = decisions.filter { $0.record.partition == index }.map {
                ShareFetchRequest.AcknowledgementBatch(
                    firstOffset: $0.record.offset.number,
                    lastOffset: $0.record.offset.number,
                    acknowledgeTypes: [$0.kind.rawValue]
                )
            }
            return ShareFetchRequest.Partition(index: index, acknowledgementBatches: batches)
        }
        let request = ShareFetchRequest(
            groupID: QueueWorkload.group,
            memberID: ByteSlice(name),
            shareSessionEpoch: session.epoch,
            maxWaitMs: random.pick([0, 20, 200]),
            maxBytes: isFaulty ? random.pick([1, 500, 1 << 20]) : 1 << 20,
            maxRecords: isFaulty ? random.pick([1, 4, 30]) : 100,
            shareAcquireMode: random.pick([0, 1]),
            topics: [.init(topicID: assignment.topicID, partitions: partitions)],
            forgottenTopics: [
                .init(topicID: assignment.topicID, partitions: session.forgotten.take())
            ]
        )
        session.connection?.send(request, timeout: 3_000_000_000) {
            [self, sent = now] (response: ShareFetchResponse?) in
            guard let response else { return session.isBusy = false }
            let results = response.topics.flatMap(\.partitions)
            try settle(decisions, in: session, sessionError: response.errorCode) { index in
                results.first { $0.index == index }?.acknowledgeErrorCode
            }
            for result in results { try receive(result, in: session, requestTime: sent) }
        }
    }

    private func settle(
        _ decisions: [Decision],
        in session: Session,
        sessionError: KafkaErrorCode,
        code: (Int32) -> KafkaErrorCode?
    ) throws(Violation) {
        session.isBusy = false
        session.epoch = sessionError == .none ? session.epoch + 1 : 0
        for (record, kind) in decisions {
            guard let code = sessionError == .none ? code(record.partition) : sessionError else {
                throw Violation(.wireProtocol, "a response omits an acknowledged partition")
            }
            log("\(name): \(kind) of \(record.offset) in partition \(record.partition): \(code)")
            if code == .invalidRecordState { mark(.shareLockLost) }
            if kind == .renew, code == .none { session.held.append(record) }
            guard let verdict = kind.verdict else { continue }
            if code == .none {
                mark(.shareAcknowledged)
                try ledger[record.partition].confirmed(verdict, on: record.offset, at: now)
            } else if code == .invalidRecordState || sessionError != .none {
                ledger[record.partition].refused(verdict, on: record.offset)
            }
        }
    }

    private func receive(
        _ result: ShareFetchResponse.Partition,
        in session: Session,
        requestTime: UInt64
    ) throws(Violation) {
        guard result.errorCode == .none else {
            guard result.errorCode.isRetriable || result.errorCode == .unknownTopicID else {
                throw Violation(.wireProtocol, "a share fetch fails with \(result.errorCode)")
            }
            session.partitions.removeAll { $0 == result.index }
            return session.forgotten.append(result.index)
        }
        let batches = try ObservedBatch.all(in: result.records.joined)
        for range in result.acquiredRecords {
            log("\(name) acquires in partition \(result.index): \(range)")
            if range.deliveryCount > 1 { mark(.shareRedelivered) }
            for offset in (range.firstOffset...range.lastOffset).map({ Offset($0) }) {
                let hasRecord = try ledger.delivered(
                    offset,
                    of: result.index,
                    count: range.deliveryCount,
                    in: batches,
                    requestTime: requestTime
                )
                session.held.append(
                    Held(partition: result.index, offset: offset, hasRecord: hasRecord)
                )
            }
        }
    }
}

extension ShareAcknowledgement.Kind {
    fileprivate var verdict: ShareChecker.Verdict? {
        self == .accept ? .accept : self == .reject ? .reject : nil
    }
}

extension Array {
    fileprivate mutating func take() -> [Element] {
        defer { self = [] }
        return self
    }
}
