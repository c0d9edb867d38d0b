internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Runs Kafka's producers and consumers, each with a client library of its own.
final class StreamWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let network: ClientNetwork
    private let monitor: StreamMonitor
    private var world: StreamsWorld
    private var applications: [any StreamsClient] = []
    private let libraries: [KafkaClient]

    init(_ network: ClientNetwork, monitor: StreamMonitor) {
        context = network.context
        self.network = network
        self.monitor = monitor
        let own = context.options.streams
        world = StreamsWorld(
            seed: context.options.seed,
            keys: own.keys,
            timestampSpread: own.timestampSpread
        )
        for _ in 0..<own.producers {
            let inflight = world.random.pick([1, 5, 5])
            applications.append(IdempotentProducer(inflightMax: inflight, batches: own.batches))
        }
        for _ in 0..<own.hastyProducers { applications.append(HastyProducer(batches: own.batches)) }
        applications += (0..<own.transactionalProducers).map {
            TransactionalProducer(id: $0 / 2, isRival: $0 % 2 == 1, transactions: own.transactions)
        }
        if own.transactionalProducers > 0 { applications.append(ProducerIDRequester()) }
        for number in 0..<own.readers {
            let isolation: Isolation = number == 1 ? .readUncommitted : .readCommitted
            let deletes = world.random.happens(permille: own.deletingReadersPermille)
            applications.append(
                PartitionReader(isolation, deletes: deletes, nearPermille: own.nearPermille)
            )
        }
        applications += (0..<own.members).map { GroupMember(number: $0, isStatic: $0 == 1) }
        let isMixed = own.classicConsumers > 0
        applications += (0..<own.consumers).map { ConsumerMember(number: $0, isMigrating: isMixed) }
        applications += (0..<own.classicConsumers).map { ClassicConsumer(number: $0) }
        libraries = applications.indices.map { KafkaClient(network, name: "Kafka client \($0)") }
    }

    func start() {
        for number in applications.indices {
            schedule(after: 300_000_000 + UInt64(number) * 1_000) { try self.wake(number) }
        }
        if options.streams.requiresLogin {
            schedule(after: 500_000_000) { self.tryWithoutPassword() }
        }
    }

    private func wake(_ number: Int) throws(Violation) {
        guard clientsAreActive else { return }
        let pause = world.random.clientPause(options.streams.clientPause)
        // After the faults, a long pause would count against the cluster's time to recover.
        schedule(after: isFaulty ? pause : min(pause, 8 * options.streams.clientPause)) {
            try self.wake(number)
        }
        updateWorld()
        guard !world.partitions.isEmpty else { return }
        try applications[number].wake(&world)
        sendCalls(of: number)
    }

    private func updateWorld() {
        (world.now, world.wallMilliseconds) = (now, context.wallMilliseconds)
        world.isCalm = !isFaulty
        world.deaths = monitor.crashCount
        world.diskReads = monitor.diskReadCount
        world.update(partitions: monitor.partitions)
    }

    private func sendCalls(of number: Int) {
        for probe in world.marks { mark(probe) }
        world.marks = []
        libraries[number].send(world.takeCalls()) { [self] call, answer in
            log("Kafka client \(number) receives for call \(call): \(answer)")
            updateWorld()
            try applications[number].hear(answer, to: call, &world)
            sendCalls(of: number)
        }
    }

    /// Checks that a client without a login, or with a wrong password, is never served.
    private func tryWithoutPassword() {
        guard isFaulty else { return }
        schedule(after: world.random.heavyTailed(500_000_000)) { self.tryWithoutPassword() }
        guard let node = network.cluster.reachableNodes.randomElement(using: &world.random),
            let connection = KafkaConnection(network, to: node, from: "stranger \(now)")
        else { return }
        if world.random.happens(permille: 500) { connection.logIn(saltedPassword: "wrong") }
        connection.send(MetadataRequest(topics: nil), timeout: 3_000_000_000) {
            (response: MetadataResponse?) in
            guard response != nil else { return self.mark(.saslRejected) }
            throw Violation(.accessDenied, "node \(node.id) serves a client that has not logged in")
        }
    }

    var unfinishedWork: String? {
        updateWorld()
        return applications.lazy.compactMap { $0.unfinished(in: self.world) }.first
    }

    func checkResults() throws(Violation) {
        updateWorld()
        try monitor.checkUnsyncedRecords()
        try world.transactions.check(world.partitions.map(\.log))
    }
}
