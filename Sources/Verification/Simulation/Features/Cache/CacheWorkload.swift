internal import HTTPTypes
internal import MartletCacheFront
internal import MartletCacheStore
internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Runs the cache on every node, while nodes stop, lose their leases and return, and prefixes change.
///
/// It checks the partitions' owners, and tells `CacheClients` which unflushed writes a failure may lose.
final class CacheWorkload: SimulationComponent, SimulatedFeature, NodeObserver, TurnObserver {
    /// The cache of one process.
    private final class Instance {
        let cache: CacheNode
        var port: SimulatedHTTP?
        /// When it last had no unflushed writes, and whether it has owned the keys since.
        var flushedAt: UInt64
        var hasOwned = false
        var lostWriteCount: UInt64 = 0

        init(_ cache: CacheNode, at now: UInt64) {
            self.cache = cache
            flushedAt = now
        }
    }

    let context: SimulationContext
    private let host: NodeHost
    private let clients: CacheClients
    private var random: SeededGenerator
    /// By node index; nil while the node is down.
    private var instances: [Instance?]
    /// The latest tenure in which the clients' keys were served.
    private var owner: (node: SimulatedNode, since: UInt64)?
    private let partition = TenantID.default.cachePartition

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.host = host
        clients = CacheClients(network)
        random = SeededGenerator(seed: context.options.seed, subsystem: "cache")
        instances = host.cluster.nodes.map { _ in nil }
    }

    private var cluster: Cluster { host.cluster }

    func start() {
        clients.start()
        pollBuffers()
        for mode in CacheMode.allCases { setPrefix(mode) }
        if !options.faults.isEmpty { schedule(after: 4_000_000_000) { self.outlastLease() } }
        schedule(after: random.between(UInt64(3_000_000_000)...8_000_000_000)) { self.restart() }
    }

    func fronts(of node: SimulatedNode) -> [FrontFactory] {
        let cache = CacheNode.simulated(on: node, in: context, seed: random.next())
        instances[node.index] = Instance(cache, at: now)
        return [cache.front]
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let instance = instances[node.index] else { return }
        let (cache, keyspaces) = (instance.cache, SystemKeyspaces(on: process.localNode))
        cache.start(with: keyspaces)
        instance.port = SimulatedHTTP(CacheRoutes(cache, runtime: process.runtime), on: process) {
            await cache.stop()
            await keyspaces.stop()
        }
    }

    func nodeStopped(_ node: SimulatedNode) {
        if let instance = instances[node.index].take() {
            accountForLosses(of: instance, hasEnded: true)
        }
    }

    /// Paused and partitioned nodes count too: only its lease stops a node from serving a client.
    func turnEnded(_ effects: ShardEffects, on shard: ShardHost) throws(Violation) {
        guard shard.id == .home, let instance = instances[shard.node.index] else { return }
        let (leases, time) = (instance.cache.leases, shard.node.clock.reading(at: now))
        guard let since = leases.tenure(of: partition, at: time) else { return }
        instance.hasOwned = true
        try checkFormerOwner(replacedBy: shard.node, since: since)
        owner = (shard.node, since)
    }

    var unfinishedWork: String? {
        clients.activeCount == 0 ? nil : "the cache does not serve all keys"
    }

    func pendingConvergence() -> Violation? {
        var unserved = Array(0..<CacheOwnership.partitionCount)
        for node in cluster.healedMembers {
            guard let cache = instances[node.index]?.cache else { continue }
            guard cache.unflushedCount == 0 else {
                return Violation(.cacheDurability, "node \(node.id) does not flush its writes")
            }
            let (leases, time) = (cache.leases, node.clock.reading(at: now))
            unserved.removeAll { leases.tenure(of: $0, at: time) != nil }
        }
        return unserved.first.map {
            Violation(.availability, "no node serves cache partition \($0)")
        }
    }

    func checkResults() throws(Violation) {
        for case let instance? in instances { accountForLosses(of: instance, hasEnded: true) }
        for key in clients.keys { try key.check() }
    }

    /// Sets a prefix until that succeeds, and later changes its settings but not its mode.
    private func setPrefix(_ mode: CacheMode) {
        guard isFaulty || !clients.modes.contains(mode) else { return }
        // The volatile rule comes first, and covers all other keys.
        guard mode == .volatile || clients.modes.contains(.volatile),
            let node = cluster.reachableNodes.randomElement(using: &random),
            let port = instances[node.index]?.port
        else { return schedule(after: 100_000_000) { self.setPrefix(mode) } }
        let rule: JSONValue = [
            "mode": .string(mode.rawValue), "keyspace": mode == .volatile ? nil : "default",
            "compact": mode == .volatile ? nil : .bool(random.happens(permille: 500)),
            "delay_ms": mode == .writeBack ? .integer(random.pick([10, 300, 2_000])) : nil,
        ]
        port.send(
            .put,
            "/api/v1/cache/prefix?accept=existing-keys&prefix=\(mode == .volatile ? "" : mode.rawValue)",
            body: rule,
            timeout: 1_000_000_000
        ) { [self] in
            if $0?.status == 200 { clients.modes.insert(mode) }
            let pause: UInt64 = clients.modes.contains(mode) ? 8_000_000_000 : 100_000_000
            schedule(after: random.heavyTailed(pause)) { self.setPrefix(mode) }
        }
    }

    /// Stops a node as an operator would: one at a time, and after it has handed over its partitions.
    private func restart() {
        guard isFaulty else { return }
        schedule(after: random.between(UInt64(5_000_000_000)...9_000_000_000)) { self.restart() }
        let node = random.pick(cluster.nodes)
        guard cluster.awakeNodes == cluster.nodes, let tasks = node.process?.tasks,
            let cache = instances[node.index]?.cache
        else { return }
        log("node \(node.id) leaves the cache")
        tasks.spawn { [self] in
            await cache.leave()
            await cache.stop()
            schedule(after: 0) { [self] in
                guard instances[node.index]?.cache === cache else { return }
                host.crash(node, losesPower: false)
                host.start(node, after: random.heavyTailed(300_000_000))
            }
        }
    }

    /// Pauses or cuts off a node for longer than a lease, which few of the general faults do.
    private func outlastLease() {
        guard isFaulty else { return }
        let duration = random.between(UInt64(1_500_000_000)...5_000_000_000)
        schedule(after: duration + random.heavyTailed(4_000_000_000)) { self.outlastLease() }
        guard let node = cluster.awakeNodes.randomElement(using: &random) else { return }
        log("node \(node.id) cannot renew its cache lease for \(duration / 1_000_000) ms")
        guard random.happens(permille: 600) else {
            node.pausedUntil = now + duration
            return
        }
        let others = cluster.nodes.filter { $0 !== node }
        let stillSends = random.happens(permille: 500)
        for (source, target) in others.map({ ($0, node) })
            + (stillSends ? [] : others.map { (node, $0) })
        {
            host.network.cut(from: source, to: target)
            schedule(after: duration) {
                if self.isFaulty { self.host.network.restore(from: source, to: target) }
            }
        }
    }

    private func pollBuffers() {
        schedule(after: 50_000_000) { self.pollBuffers() }
        for case let instance? in instances { accountForLosses(of: instance, hasEnded: false) }
        clients.flushedAt = instances.compactMap { $0?.flushedAt }.min() ?? now
    }

    /// Only a fault may lose writes, and only those that the node reports as unflushed or lost.
    private func accountForLosses(of instance: Instance, hasEnded: Bool) {
        let (isFlushed, lostCount) = (
            instance.cache.unflushedCount == 0, instance.cache.lostWriteCount
        )
        if exchange(&instance.lostWriteCount, with: lostCount) < lostCount || hasEnded && !isFlushed
        {
            log("a node loses its unflushed writes since \(instance.flushedAt)")
            mark(.unflushedWritesLost)
            if instance.hasOwned { clients.allowLoss(since: instance.flushedAt) }
            if options.faults.isEmpty {
                context.verify {
                    throw Violation(.cacheDurability, "writes are lost without a fault")
                }
            }
        }
        guard isFlushed else { return }
        instance.flushedAt = now
        instance.hasOwned = owner.flatMap { instances[$0.node.index] } === instance
    }

    private func checkFormerOwner(replacedBy node: SimulatedNode, since: UInt64) throws(Violation) {
        guard let former = owner, former.node !== node else { return }
        let change = "node \(node.id) serves cache partition \(partition) of epoch \(since)"
        log(change)
        guard since > former.since else {
            throw Violation(
                .cacheExclusivity,
                "\(change) after node \(former.node.id) did in epoch \(former.since)"
            )
        }
        let permission = instances[former.node.index].map {
            $0.cache.leases.flushPermission(
                for: partition,
                since: former.since,
                at: former.node.clock.reading(at: now)
            )
        }
        switch permission {
        case .granted:
            throw Violation(
                .cacheExclusivity,
                "\(change) while node \(former.node.id) may still serve or flush it"
            )
        case .postponed: mark(.cacheTakenFromUnawareOwner)
        case .denied: mark(.cacheHandedOver)
        case nil: mark(.cacheTakenFromDeadOwner)
        }
    }
}

/// With a tuple in its place, the optimizer of Swift 6.3.1 crashes.
private struct SkewedClock {
    let node: SimulatedNode
    let context: SimulationContext
    let skew: () -> Int64

    var now: Moment {
        Moment(node.clock.reading(at: context.now), milliseconds: context.wallMilliseconds + skew())
    }
}

extension CacheNode {
    /// A cache that holds partitions; `skew` is how far its wall clock is ahead, in milliseconds.
    static func simulated(
        on node: SimulatedNode,
        in context: SimulationContext,
        seed: UInt64,
        skew: @escaping () -> Int64 = { 0 }
    ) -> CacheNode {
        var settings = Settings()
        settings.holdsPartitions = true
        settings.shardCount = node.volumes.count
        let clock = ThreadConfined(SkewedClock(node: node, context: context, skew: skew))
        return CacheNode(settings, id: node.id, seed: seed) { clock.value.now }
    }
}
