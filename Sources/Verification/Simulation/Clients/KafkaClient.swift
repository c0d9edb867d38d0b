internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A Kafka client library: it discovers leaders and coordinators over the wire, batches requests
/// per broker, and leaves retries to its caller.
final class KafkaClient: SimulationComponent {
    typealias Handler = (UInt64, StreamsAnswer) throws -> Void

    private struct Leader {
        var node: SimulatedNode?
        /// The highest epoch seen.
        ///
        /// Metadata of older ones is ignored (KIP-320).
        var epoch: Int32 = -1
    }

    private struct WeakConnection {
        weak var connection: KafkaConnection?
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let name: String
    private var random: SeededGenerator
    private var leaders: [TopicPartition: Leader] = [:]
    private var coordinators: [ByteSlice: SimulatedNode] = [:]
    /// Connections by node index.
    ///
    /// The network owns them.
    private var connections: [WeakConnection]
    /// Requests for partitions, in order, while a Metadata request is in progress.
    private var waiting: [StreamsCall]?

    init(_ network: ClientNetwork, name: String) {
        context = network.context
        self.network = network
        self.name = name
        random = SeededGenerator(seed: context.options.seed, subsystem: name)
        connections = network.cluster.nodes.map { _ in WeakConnection() }
    }

    /// Sends an administrative request whose effect is checked on the replicas.
    func send<Request: KafkaRequest>(_ request: Request, to node: SimulatedNode) {
        log("\(name) sends to node \(node.id): \(request)")
        exchange(request, with: node) { self.log("\(self.name): \(String(describing: $0))") }
    }

    /// Routes the calls and passes each one's answer to `handler`, as an event of its own.
    func send(_ calls: [StreamsCall], handler: @escaping Handler) {
        for call in calls {
            guard case .coordinator(let key, let request) = call.request else { continue }
            findCoordinator(of: key) { self.send(request, call, key, to: $0, handler) }
        }
        let places = calls.compactMap(\.request.place)
        guard !places.isEmpty else { return }
        let calls = calls.filter { $0.request.place != nil }
        guard waiting == nil else { return waiting?.append(contentsOf: calls) ?? () }
        guard places.contains(where: { leaders[$0]?.node == nil }) || drawsRefresh() else {
            return route(calls, handler)
        }
        waiting = calls
        exchange(MetadataRequest(topics: nil), with: pickBootstrapNode()) { [self] metadata in
            if let metadata { update(from: metadata) }
            route(waiting.take() ?? [], handler)
        }
    }

    /// Whether to look a leader up again without need, which may lead to a stale one.
    private func drawsRefresh() -> Bool {
        isFaulty && random.happens(permille: network.peers.isolatedNodes.isEmpty ? 30 : 300)
    }

    /// Picks the node to ask for leaders, with a preference for isolated ones.
    private func pickBootstrapNode() -> SimulatedNode? {
        let reachable = network.cluster.reachableNodes
        let isolated = network.peers.isolatedNodes.filter(reachable.contains)
        let isInside = !isolated.isEmpty && random.happens(permille: 600)
        return (isInside ? isolated : reachable).randomElement(using: &random)
    }

    private func node(at host: String?) -> SimulatedNode? {
        network.cluster.nodes.first { $0.hostName == host }
    }

    private func update(from metadata: MetadataResponse) {
        for topic in metadata.topics {
            for partition in topic.partitions where partition.leaderID >= 0 {
                let place = TopicPartition(topic: topic.name ?? .empty, partition: partition.index)
                let host = metadata.brokers.first { $0.nodeID == partition.leaderID }?.host
                guard partition.leaderEpoch >= leaders[place]?.epoch ?? -1 else { continue }
                leaders[place] = Leader(node: node(at: host), epoch: partition.leaderEpoch)
            }
        }
    }

    /// A nil key stands for any broker.
    private func findCoordinator(
        of key: CoordinatorKey?,
        then next: @escaping (SimulatedNode?) -> Void
    ) {
        guard let key else { return next(pickBootstrapNode()) }
        if let known = coordinators[key.name], !drawsRefresh() { return next(known) }
        let request = FindCoordinatorRequest(key: key.name, keyType: key.isTransactional ? 1 : 0)
        exchange(request, with: pickBootstrapNode()) { [self] response in
            coordinators[key.name] =
                response?.errorCode == KafkaErrorCode.none ? node(at: response?.host) : nil
            next(coordinators[key.name])
        }
    }

    private func send<Request: CoordinatorRequest>(
        _ request: Request,
        _ call: StreamsCall,
        _ key: CoordinatorKey?,
        to node: SimulatedNode?,
        _ handler: @escaping Handler
    ) {
        // A rebalance takes its time.
        let timeout: UInt64? = Request.api == .joinGroup ? 8_000_000_000 : nil
        exchange(request, with: node, timeout: timeout, mayRepeat: call.mayRepeat) {
            [self] response in
            let code = response?.errorCode ?? .notCoordinator
            if let key, [.notCoordinator, .coordinatorNotAvailable].contains(code) {
                coordinators[key.name] = nil
            }
            try handler(call.number, response.map { .coordinator($0, code) } ?? .unknown)
        }
    }

    /// Sends calls for partitions, combining consecutive ones of a kind that go to the same broker.
    private func route(_ calls: [StreamsCall], _ handler: @escaping Handler) {
        var batches: [(node: SimulatedNode?, calls: [StreamsCall])] = []
        for call in calls {
            var node = call.request.place.flatMap { leaders[$0]?.node }
            if node != nil, call.request.isFollowerFetch {
                node = network.cluster.reachableNodes.randomElement(using: &random)
            }
            if let last = batches.lastIndex(where: { $0.node === node }),
                batches[last].calls.allSatisfy({ $0.request.combines(with: call.request) })
            {
                batches[last].calls.append(call)
            } else {
                batches.append((node, [call]))
            }
        }
        for (node, calls) in batches {
            if calls.count > 1, node != nil { mark(.partitionsBatched) }
            send(calls, to: node) { [self] answers in
                for (call, answer) in zip(calls, answers) {
                    if answer.needsMetadata, let place = call.request.place {
                        leaders[place]?.node = nil
                    }
                    try handler(call.number, answer)
                }
            }
        }
    }

    private func send(
        _ calls: [StreamsCall],
        to node: SimulatedNode?,
        completion: @escaping ([StreamsAnswer]) throws -> Void
    ) {
        let requests = calls.map(\.request)
        let unknown = calls.map { _ in StreamsAnswer.unknown }
        switch requests[0] {
        case .produce
        where isFaulty && random.happens(permille: options.streams.producesLostPermille):
            // As if it had gone to a former leader: later requests overtake it before it fails.
            schedule(after: random.heavyTailed(50_000_000)) { try completion(unknown) }
        case .produce:
            exchange(ProduceRequest(requests), with: node, mayRepeat: calls.allSatisfy(\.mayRepeat))
            {
                try completion($0?.answers(to: requests) ?? unknown)
            }
        case .fetch:
            let wait = random.pick([0, 0, 0, 20, 100] as [Int32])
            let request = FetchRequest(requests, maxWaitMs: wait) { leaders[$0]?.epoch ?? -1 }
            exchange(request, with: node) { try completion($0?.answers(to: requests) ?? unknown) }
        case .deleteRecords(let place, let offset):
            let topic = DeleteRecordsRequest.Topic(
                name: place.topic,
                partitions: [.init(index: place.partition, offset: offset.number)]
            )
            exchange(DeleteRecordsRequest(topics: [topic], timeoutMs: 10_000), with: node) { _ in }
        case .coordinator: preconditionFailure("only calls for partitions are routed to leaders")
        }
    }

    /// With `mayRepeat`, a copy sometimes arrives later, as if over a connection that broke.
    func exchange<Request: KafkaRequest>(
        _ request: Request,
        with node: SimulatedNode?,
        timeout: UInt64? = nil,
        mayRepeat: Bool = false,
        completion: @escaping (Request.Response?) throws -> Void
    ) {
        guard let node, let connection = connection(to: node) else {
            return schedule(after: 200_000) { try completion(nil) }
        }
        let timeout = timeout ?? random.pick([500_000_000, 2_000_000_000, 10_000_000_000])
        connection.send(request, timeout: timeout, completion: completion)
        guard mayRepeat, isFaulty, random.happens(permille: options.streams.repeatsPermille) else {
            return
        }
        schedule(after: random.heavyTailed(300_000_000)) { [self, start = node.starts] in
            guard node.starts == start, let late = connect(to: node) else { return }
            mark(.requestRepeated)
            late.send(request, timeout: timeout) { (_: Request.Response?) in late.close() }
        }
    }

    private func connection(to node: SimulatedNode) -> KafkaConnection? {
        if let open = connections[node.index].connection, open.isOpen { return open }
        let connection = connect(to: node)
        connections[node.index].connection = connection
        return connection
    }

    private func connect(to node: SimulatedNode) -> KafkaConnection? {
        let connection = KafkaConnection(network, to: node, from: name)
        if options.streams.requiresLogin {
            connection?.logIn(saltedPassword: SimulatedUser.saltedPassword)
        }
        return connection
    }
}
