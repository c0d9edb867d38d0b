internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The part of a request that concerns one partition.
protocol PartitionWork: Sendable {
    /// The partition's Raft group, or nil if there is no such partition.
    var group: GroupID? { get }
}

/// Request-response calls from one shard's front to other shards and to worker threads.
///
/// A completion stays on the calling shard, so it need not be `Sendable`. Calls to one shard start in order.
final class ShardRouter {
    /// Work on the target shard, which must call its second argument exactly once, now or later.
    typealias Work<Value> = @Sendable (KafkaFront, @escaping (Value) -> Void) -> Void

    private final class Callback<Value> {
        let run: (Value) -> Void

        init(_ run: @escaping (Value) -> Void) { self.run = run }
    }

    private let router: Router<KafkaFront>
    private let local: Shard
    private unowned var front: KafkaFront?
    private var callbacks: [UInt64: AnyObject] = [:]
    private var lastID: UInt64 = 0

    let shard: ShardID
    let shardCount: Int

    init(_ hub: RouterHub, shard: Shard) {
        router = Router(hub)
        local = shard
        self.shard = router.shard
        shardCount = router.shardCount
    }

    func attach(_ front: KafkaFront) {
        self.front = front
        router.attach(front)
    }

    func owner(of group: GroupID) -> ShardID { local.owner(of: group) }

    func send(to target: ShardID, _ message: @escaping @Sendable (KafkaFront) -> Void) {
        router.send(to: target, message)
    }

    /// Lets any thread run a message on this shard's front later.
    var poster: @Sendable (@escaping @Sendable (KafkaFront) -> Void) -> Void { router.poster }

    func broadcast(_ message: @escaping @Sendable (KafkaFront) -> Void) {
        router.broadcast(message)
    }

    /// Runs `work` on a shard, directly if it is this one, and passes its result to `completion`.
    func call<Value: Sendable>(
        _ target: ShardID,
        _ work: @escaping Work<Value>,
        completion: @escaping (Value) -> Void
    ) {
        if target == shard, let front { return work(front, completion) }
        let (id, origin) = (register(completion), shard)
        router.send(to: target) { front in
            work(front) { [unowned router = front.context.router] value in
                router.send(to: origin) { $0.context.router.complete(id, with: value) }
            }
        }
    }

    /// Splits `items` by owning shard, runs `work` once on each, and rejoins the results in item order.
    ///
    /// `work` must return one result per item. Items without a partition are handled on this shard.
    func scatter<Item: PartitionWork, Value: Sendable>(
        _ items: [Item],
        _ work: @escaping @Sendable (KafkaFront, [Item], @escaping ([Value]) -> Void) -> Void,
        completion: @escaping ([Value]) -> Void
    ) {
        if shardCount == 1, let front { return work(front, items, completion) }
        let owners = items.map { $0.group.map(owner) ?? shard }
        guard owners.contains(where: { $0 != owners[0] }) else {
            return call(owners.first ?? shard, { work($0, items, $1) }, completion: completion)
        }
        var parts = [[Item]](repeating: [], count: shardCount)
        for (item, owner) in zip(items, owners) { parts[owner.number].append(item) }
        let results = ResultCollector<[Value]>(count: shardCount) { results in
            var remaining = results.map { $0[...] }
            completion(owners.map { remaining[$0.number].removeFirst() })
        }
        for (number, part) in parts.enumerated() {
            guard !part.isEmpty else {
                results.set([], at: number)
                continue
            }
            call(ShardID(number), { work($0, part, $1) }) { results.set($0, at: number) }
        }
    }

    /// Runs `work` on a worker thread, and passes its result to `completion` on this shard.
    ///
    /// - Returns: False if the workers rejected the job; neither closure is then called.
    func offload<Value: Sendable>(
        to workers: any Workers,
        as standing: JobAdmission = .fresh,
        _ work: @escaping @Sendable () -> Value,
        completion: @escaping (Value) -> Void
    ) -> Bool {
        let id = register(completion)
        let ticket = router.offload(to: workers, as: standing, work) {
            $0.context.router.complete(id, with: $1)
        }
        if ticket == nil { callbacks[id] = nil }
        return ticket != nil
    }

    /// Returns a function that any thread must call exactly once, to run `completion` on this shard.
    func resumption<Value: Sendable>(
        _ completion: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        let (id, post) = (register(completion), router.poster)
        return { value in post { $0.context.router.complete(id, with: value) } }
    }

    private func register<Value>(_ completion: @escaping (Value) -> Void) -> UInt64 {
        lastID += 1
        callbacks[lastID] = Callback(completion)
        return lastID
    }

    private func complete<Value>(_ id: UInt64, with value: Value) {
        guard let callback = callbacks.removeValue(forKey: id) as? Callback<Value> else {
            preconditionFailure("call \(id) was completed twice")
        }
        callback.run(value)
    }
}

extension Array {
    /// Splits per-partition results, which are in request order, among the topics of the request.
    func grouped<Topic, Group>(
        by topics: [Topic],
        count: (Topic) -> Int,
        _ makeGroup: (Topic, [Element]) -> Group
    ) -> [Group] {
        var start = 0
        return topics.map { topic in
            let range = start..<start + count(topic)
            start = range.upperBound
            return makeGroup(topic, range == indices ? self : Array(self[range]))
        }
    }
}
