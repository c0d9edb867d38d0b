internal import Checkers
internal import Controller
internal import Coordinators
internal import Groups
internal import Model
internal import RaftCore
internal import Streams

/// Runs Kafka's clients and the operator of their topic.
final class StreamWorkload: SimulationComponent, Workload, NodeObserver, TurnObserver {
    let context: SimulationContext
    let host: NodeHost
    var nodes: [SimulatedNode] { host.cluster.nodes }
    var keyspaces: [ObservedKeyspace] { host.monitors.keyspaces.all }
    var reachableNodes: [Int] { host.cluster.reachableNodes.map(\.index) }
    var streams: SimulatedStreams

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
        streams = SimulatedStreams(host.options)
    }

    func schedule(_ event: StreamsEvent, at time: UInt64) {
        context.schedule(at: time, on: event.node.map { nodes[$0] }) { try self.carryOut(event) }
    }

    func start() {
        if options.streams.isOn { schedule(.found, at: 200_000_000) }
        if options.streams.movePause > 0 { schedule(.move, at: 1_000_000_000) }
        if options.streams.keys > 0 { schedule(.compact, at: 500_000_000) }
        for place in streams.clients.indices {
            schedule(.wake(place), at: 300_000_000 + UInt64(place) * 1_000)
        }
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        streams.brokers[node.index] = StreamsBroker(boot: node.starts)
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) {
        for completion in effects.streamCompletions {
            takeOfStreams(completion, from: host.node.index)
        }
        host.run(after: 0) { self.passTimeOfStreams(host.node.index) }
    }

    var unfinishedWork: String? {
        guard options.streams.isOn else { return nil }
        guard !streams.world.partitions.isEmpty else { return "the topic was never created" }
        return streams.clients.lazy.compactMap { $0.unfinished(in: self.streams.world) }.first
    }

    func checkResults() throws(Violation) {
        try host.monitors.streams.checkUnsyncedRecords()
        try streams.world.transactions.check(streams.world.partitions.map(\.log))
    }
}

/// Kafka's side of a run.
struct SimulatedStreams {
    var world: StreamsWorld
    var clients: [any StreamsClient] = []

    /// By node.
    var brokers: [StreamsBroker]

    /// Who waits for an answer; looked up only.
    var calls: [UInt64: Asker] = [:]

    enum Asker {
        case client(Int)
        case coordinator(MarkerTelling)
    }

    init(_ options: SimulationOptions) {
        world = StreamsWorld(seed: options.seed, keys: options.streams.keys)
        brokers = Array(repeating: StreamsBroker(boot: 0), count: options.nodes)
        let own = options.streams
        for _ in 0..<own.producers {
            let inflight = world.random.pick([1, 5, 5])
            clients.append(IdempotentProducer(inflightMax: inflight, batches: own.batches))
        }
        for _ in 0..<own.hastyProducers { clients.append(HastyProducer(batches: own.batches)) }
        for place in 0..<own.transactionalProducers {
            clients.append(
                TransactionalProducer(
                    id: place / 2,
                    isRival: place % 2 == 1,
                    transactions: own.transactions
                )
            )
        }
        for place in 0..<own.readers {
            let isolation: Isolation = place == 1 ? .readUncommitted : .readCommitted
            let deletes = world.random.happens(permille: 300)
            clients.append(
                PartitionReader(isolation, deletes: deletes, nearPermille: own.nearPermille)
            )
        }
        for place in 0..<own.members {
            clients.append(GroupMember(number: place, isStatic: place == 1))
        }
        for place in 0..<own.consumers { clients.append(ConsumerMember(number: place)) }
    }

    mutating func wake(_ place: Int) throws(Violation) { try clients[place].wake(&world) }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ place: Int
    ) throws(Violation) {
        try clients[place].hear(answer, to: number, &world)
    }
}

enum StreamsEvent {
    /// Whoever operates the cluster asks for the topic, until it is there and has all its partitions.
    case found

    /// Whoever leads a partition looks whether it is worth compacting.
    case compact

    /// Whoever operates the cluster asks for a partition to be elsewhere.
    case move
    case wake(Int)
    case request(StreamsRequest, UInt64, node: Int, boot: UInt64)
    case answer(StreamsAnswer, UInt64)
    case tell(MarkerTelling)

    /// The node that must be awake for it.
    var node: Int? {
        switch self {
        case .request(_, _, let node, _): node
        case .found, .compact, .move, .wake, .answer, .tell: nil
        }
    }
}

extension StreamWorkload {
    func carryOut(_ event: StreamsEvent) throws(Violation) {
        streams.world.now = now
        streams.world.partitions = host.monitors.streams.partitions
        streams.world.deaths = host.monitors.streams.crashCount
        streams.world.isCalm = !isFaulty
        switch event {
        case .found: foundStreams()
        case .compact: compactPartitions()
        case .move: movePartition()
        case .wake(let place): try wakeClient(place)
        case .request(let request, let number, let node, let boot):
            guard nodes[node].isRunning, nodes[node].starts == boot else { return }
            serve(request, number, at: node)
        case .answer(let answer, let number): try hear(answer, number)
        case .tell(let telling): tell(telling)
        }
    }

    private func foundStreams() {
        let count = streams.world.partitions.count
        guard count == 0 || isFaulty && count < options.streams.partitionsMax else {
            return
        }
        schedule(.found, at: now + 200_000_000)
        // It grows while its clients are at work.
        guard count == 0 || now > options.faultSeconds * 500_000_000 else { return }
        guard let place = reachableNodes.randomElement(using: &streams.world.random),
            nodes[place].pausedUntil <= now, let shard = nodes[place].process?.home.shard,
            let image = shard.metadata
        else { return }
        shard.advance(to: nodes[place].clock.reading(at: now))
        if !image.isFounded {
            shard.propose(.membersFounded(host.cluster.founderRecords))
        } else if image.coordinators.isEmpty {
            shard.propose(.coordinatorsFounded)
        } else if image.topic(named: SimulatedTopic.name) == nil {
            let topic = TopicCreation(
                name: SimulatedTopic.name,
                id: TopicID(high: 1, low: now),
                partitionCount: options.streams.partitions,
                replicationFactor: options.streams.replicas
            )
            shard.propose(.topicCreated(topic))
        } else if count > 0 {
            let count = min(count + 1, options.streams.partitionsMax)
            shard.propose(.partitionsAdded(topic: SimulatedTopic.name, count: count))
        }
        nodes[place].process?.home.requestTurn()
    }

    /// What the front does every now and then, by the rules of the topic.
    private func compactPartitions() {
        guard context.phase != .finished else { return }
        let pause = streams.world.random.heavyTailed(300_000_000)
        schedule(.compact, at: now + pause)
        let rules = options.streams.compaction
        for number in streams.world.partitions.indices {
            let group = streams.world.partitions[number].group
            for place in nodes.indices where nodes[place].pausedUntil <= now {
                guard let shard = nodes[place].process?.home.shard, shard.servingTerm(group) != nil
                else { continue }
                shard.advance(to: nodes[place].clock.reading(at: now))
                // Records are of the second that began in 1970.
                guard let end = shard.compactionEnd(of: group, rules, now: 1_000_000) else {
                    continue
                }
                streams.world.partitions[number].noteCompaction(before: end, at: now)
                let command = PartitionCommand.compact(
                    before: end,
                    tombstoneMilliseconds: rules.tombstoneMilliseconds
                )
                shard.propose(
                    .changePartition,
                    body: command.encoded,
                    to: group,
                    for: .ofStreams(0, request: 0)
                )
                nodes[place].process?.home.requestTurn()
            }
        }
    }

    private func wakeClient(_ place: Int) throws(Violation) {
        guard context.phase != .finished else { return }
        var pause = streams.world.random.heavyTailed(options.streams.clientPause)
        // Once all is healed, what takes long is held against the cluster.
        if !isFaulty { pause = min(pause, 8 * options.streams.clientPause) }
        schedule(.wake(place), at: now + pause)
        guard clientsAreActive, !streams.world.partitions.isEmpty else { return }
        try streams.wake(place)
        sendRequests(of: place)
    }

    private func sendRequests(of place: Int) {
        for mark in streams.world.marks { self.mark(mark) }
        streams.world.marks = []
        for (number, request) in streams.world.takeRequests() {
            ask(request, number, for: .client(place))
        }
    }

    /// Carries a request to who is to serve it.
    func ask(_ request: StreamsRequest, _ number: UInt64, for asker: SimulatedStreams.Asker) {
        streams.calls[number] = asker
        let mayComeTwice = streams.world.unrepeated.remove(number) == nil && request.mayComeTwice
        guard let target = target(of: request), let boot = nodes[target].process?.home.node.starts
        else {
            return answer(number, with: .refused)
        }
        let delay = streams.world.random.heavyTailed(200_000)
        let event = StreamsEvent.request(request, number, node: target, boot: boot)
        schedule(event, at: now + delay)
        schedule(.answer(.unknown, number), at: now + patience(with: request))
        guard mayComeTwice, isFaulty,
            streams.world.random.happens(permille: options.streams.repeatsPermille)
        else { return }
        // The client's connection broke, and what it had sent arrives all the same.
        let copy = streams.world.newNumber()
        let late = StreamsEvent.request(request, copy, node: target, boot: boot)
        schedule(late, at: now + streams.world.random.heavyTailed(300_000_000))
    }

    /// Whoever leads, as far as the node that the client asks for that knows; or any, if that will do.
    private func target(of request: StreamsRequest) -> Int? {
        if case .fetch(let fetch) = request, fetch.isNear {
            return reachableNodes.randomElement(using: &streams.world.random)
        }
        let group = group(of: request)
        let known = asked().flatMap { nodes[$0].process?.home.shard.leader(of: group) }
        return reachableNodes.first { nodes[$0].id == known?.node }
    }

    /// Whom a client asks who leads: mostly one who is cut off, if somebody is.
    private func asked() -> Int? {
        let besieged = reachableNodes.filter {
            host.network.isolatedNodes.map(\.index).contains($0)
        }
        let isInside = !besieged.isEmpty && streams.world.random.happens(permille: 600)
        return (isInside ? besieged : reachableNodes).randomElement(using: &streams.world.random)
    }

    private func group(of request: StreamsRequest) -> GroupID {
        switch request {
        case .append(let partition, _, _), .change(let partition, _):
            streams.world.partitions[partition].group
        case .fetch(let fetch): streams.world.partitions[fetch.partition].group
        case .coordinate(let name, _), .transact(let name, _): coordinatorGroup(of: name)
        }
    }

    /// Rebalances take their time; for all else a client turns elsewhere before long.
    private func patience(with request: StreamsRequest) -> UInt64 {
        if case .coordinate(_, .join) = request { return 8_000_000_000 }
        return streams.world.random.pick([300_000_000, 2_000_000_000, 10_000_000_000])
    }

    func answer(_ number: UInt64, with answer: StreamsAnswer) {
        guard streams.calls[number] != nil else { return }
        let delay = streams.world.random.heavyTailed(200_000)
        schedule(.answer(answer, number), at: now + delay)
    }

    private func hear(_ answer: StreamsAnswer, _ number: UInt64) throws(Violation) {
        guard let asker = streams.calls.removeValue(forKey: number) else { return }
        switch asker {
        case .client(let place):
            log("streams' client \(place) hears \(answer) to \(number)")
            try streams.hear(answer, to: number, place)
            sendRequests(of: place)
        case .coordinator(let telling): hearOfMarker(answer, telling)
        }
    }
}

extension StreamsRequest {
    /// Whoever sends it knows what to do with a second one.
    fileprivate var mayComeTwice: Bool {
        switch self {
        case .append(_, _, let durability): durability == .synced
        case .transact(_, .end), .change(_, .writeMarker): true
        case .fetch, .change, .coordinate, .transact: false
        }
    }
}

extension StreamWorkload {
    func movePartition() {
        guard isFaulty else { return }
        let pause = streams.world.random.heavyTailed(options.streams.movePause)
        schedule(.move, at: now + pause)
        guard !streams.world.partitions.isEmpty,
            let place = reachableNodes.randomElement(using: &streams.world.random),
            nodes[place].pausedUntil <= now, let shard = nodes[place].process?.home.shard
        else { return }
        let partition = streams.world.random.below(streams.world.partitions.count)
        let count = streams.world.random.between(options.streams.replicasMin...3)
        let target = nodes.map(\.id).shuffled(using: &streams.world.random).prefix(count)
        log("node \(nodes[place].id) is to move partition \(partition) to \(target)")
        shard.advance(to: nodes[place].clock.reading(at: now))
        shard.propose(
            .partitionMoved(topic: SimulatedTopic.name, partition: partition, to: Array(target))
        )
        nodes[place].process?.home.requestTurn()
    }
}
