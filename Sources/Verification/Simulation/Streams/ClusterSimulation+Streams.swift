internal import Checkers
internal import Controller
internal import Coordinators
internal import Groups
internal import Model
internal import RaftCore
internal import Streams

/// Kafka's side of a run.
struct SimulatedStreams {
    var world: StreamsWorld
    var clients: [any StreamsClient] = []

    /// By node.
    var brokers: [StreamsBroker]

    /// The groups that coordinate, and what the replicas came to of those that are in use.
    var coordinators: [GroupID] = []
    var observedCoordinators: [ObservedCoordinator] = []

    /// All groups of partitions and coordinators, with who is to hold them.
    var groups: [ReplicatedGroup] = []

    /// The nodes that have given a replica of each group away; looked up only.
    var formerHolders: [GroupID: Set<NodeID>] = [:]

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
    case records(RecordRead, node: Int, boot: UInt64)

    /// The node that must be awake for it.
    var node: Int? {
        switch self {
        case .request(_, _, let node, _), .records(_, let node, _): node
        case .found, .compact, .move, .wake, .answer, .tell: nil
        }
    }
}

extension ClusterSimulation {
    func carryOut(_ event: StreamsEvent) throws(Violation) {
        streams.world.now = now
        streams.world.isCalm = phase != .faulty
        switch event {
        case .found: foundStreams()
        case .compact: compactPartitions()
        case .move: movePartition()
        case .wake(let place): try wakeClient(place)
        case .request(let request, let number, let node, let boot):
            guard running(node, boot) != nil else { return }
            serve(request, number, at: node)
        case .answer(let answer, let number): try hear(answer, number)
        case .tell(let telling): tell(telling)
        case .records(let read, let node, let boot): carryOut(read, node, boot)
        }
    }

    private func foundStreams() {
        let count = streams.world.partitions.count
        guard count == 0 || phase == .faulty && count < options.streams.partitionsMax else {
            return
        }
        queue.schedule(.streams(.found), at: now + 200_000_000)
        // It grows while its clients are at work.
        guard count == 0 || now > options.faultSeconds * 500_000_000 else { return }
        guard let place = reachableNodes.randomElement(using: &streams.world.random),
            nodes[place].pausedUntil <= now, let shard = nodes[place].running?.shard,
            let image = shard.metadata
        else { return }
        shard.advance(to: nodes[place].clock.reading(at: now))
        if !image.isFounded {
            shard.propose(.membersFounded(founders))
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
        requestTurn(place)
    }

    /// What the front does every now and then, by the rules of the topic.
    private func compactPartitions() {
        guard phase != .finished else { return }
        let pause = streams.world.random.heavyTailed(300_000_000)
        queue.schedule(.streams(.compact), at: now + pause)
        let rules = options.streams.compaction
        for number in streams.world.partitions.indices {
            let group = streams.world.partitions[number].group
            for place in nodes.indices where nodes[place].pausedUntil <= now {
                guard let shard = nodes[place].running?.shard, shard.servingTerm(group) != nil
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
                requestTurn(place)
            }
        }
    }

    private func wakeClient(_ place: Int) throws(Violation) {
        guard phase != .finished else { return }
        var pause = streams.world.random.heavyTailed(options.streams.clientPause)
        // Once all is healed, what takes long is held against the cluster.
        if phase != .faulty { pause = min(pause, 8 * options.streams.clientPause) }
        queue.schedule(.streams(.wake(place)), at: now + pause)
        guard clientsWork, !streams.world.partitions.isEmpty else { return }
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
        guard let target = target(of: request), let boot = nodes[target].running?.boot else {
            return answer(number, with: .refused)
        }
        let delay = streams.world.random.heavyTailed(200_000)
        let event = StreamsEvent.request(request, number, node: target, boot: boot)
        queue.schedule(.streams(event), at: now + delay)
        queue.schedule(.streams(.answer(.unknown, number)), at: now + patience(with: request))
        guard mayComeTwice, phase == .faulty,
            streams.world.random.happens(permille: options.streams.repeatsPermille)
        else { return }
        // The client's connection broke, and what it had sent arrives all the same.
        let copy = streams.world.newNumber()
        let late = StreamsEvent.request(request, copy, node: target, boot: boot)
        queue.schedule(.streams(late), at: now + streams.world.random.heavyTailed(300_000_000))
    }

    /// Whoever leads, as far as the node that the client asks for that knows; or any, if that will do.
    private func target(of request: StreamsRequest) -> Int? {
        if case .fetch(let fetch) = request, fetch.isNear {
            return reachableNodes.randomElement(using: &streams.world.random)
        }
        let group = group(of: request)
        let known = asked().flatMap { nodes[$0].running?.shard.leader(of: group) }
        return reachableNodes.first { nodes[$0].id == known?.node }
    }

    /// Whom a client asks who leads: mostly one who is cut off, if somebody is.
    private func asked() -> Int? {
        let besieged = reachableNodes.filter { now < siege.end && siege.inside.contains($0) }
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
        queue.schedule(.streams(.answer(answer, number)), at: now + delay)
    }

    private func hear(_ answer: StreamsAnswer, _ number: UInt64) throws(Violation) {
        guard let asker = streams.calls.removeValue(forKey: number) else { return }
        switch asker {
        case .client(let place):
            trace.tell(now, "streams' client \(place) hears \(answer) to \(number)")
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
