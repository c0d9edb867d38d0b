internal import MartletBytes
internal import MartletCacheStore
internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Reads and writes cache keys on whichever node would serve them, while nodes leave and rejoin.
///
/// Paused and partitioned nodes count too: only its lease stops a node from serving a client.
final class CacheWorkload: SimulationComponent, Workload, NodeObserver, TurnObserver {
    /// What is known about one key, which stands for its partition.
    private struct Sample {
        let key: CacheKey
        var value: ByteSlice?
        /// The latest tenure in which it was served.
        var owner: (node: SimulatedNode, since: UInt64)?
    }

    let context: SimulationContext
    private let cluster: Cluster
    private let network: PeerNetwork
    private var random: SeededGenerator
    /// By node index; nil while the node is down.
    private var caches: [SimulatedCache?]
    private var samples: [Sample] = []

    init(_ cluster: Cluster, network: PeerNetwork) {
        context = cluster.context
        self.cluster = cluster
        self.network = network
        random = SeededGenerator(seed: context.options.seed, subsystem: "cache")
        caches = cluster.nodes.map { _ in nil }
    }

    func start() {
        guard options.hasCache else { return }
        samples = stride(from: random.below(16), to: CacheOwnership.partitionCount, by: 16).map {
            Sample(key: CacheKey(ByteSlice("key \($0)"), partition: $0))
        }
        schedule(after: 4_000_000_000) { self.outlastLease() }
        schedule(after: 0) { try self.operate() }
        schedule(after: 2_000_000_000) { self.leaveAndRejoin() }
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        if options.hasCache {
            caches[node.index] = process.home.front(SimulatedCacheFront.self)?.cache
        }
    }

    func nodeStopped(_ node: SimulatedNode) { caches[node.index] = nil }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        guard host.id == .home else { return }
        for index in samples.indices { _ = try servingCache(index, on: host.node) }
    }

    func faultsEnded() { for cache in caches { cache?.isLeaving = false } }

    func pendingConvergence() -> Violation? {
        guard options.hasCache else { return nil }
        let healed = cluster.healedMembers.compactMap { caches[$0.index] }
        let unserved = (0..<CacheOwnership.partitionCount).first { partition in
            healed.allSatisfy { $0.leases.tenure(of: partition, at: $0.now) == nil }
        }
        return unserved.map { Violation(.availability, "no node serves cache partition \($0)") }
    }

    /// Has a node give up its partitions, and ask for some again later.
    private func leaveAndRejoin() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(2_000_000_000)) { self.leaveAndRejoin() }
        guard let cache = random.pick(caches) else { return }
        cache.isLeaving = true
        schedule(after: random.heavyTailed(700_000_000)) { cache.isLeaving = false }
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
            network.cut(from: source, to: target)
            schedule(after: duration) {
                if self.isFaulty { self.network.restore(from: source, to: target) }
            }
        }
    }

    private func operate() throws(Violation) {
        schedule(after: 10_000_000) { try self.operate() }
        let index = random.below(samples.count)
        let key = samples[index].key
        for node in cluster.nodes {
            guard let store = try servingCache(index, on: node)?.store else { continue }
            if let found = store.value(of: key, of: .default, now: 0)?.bytes {
                guard found == samples[index].value else {
                    throw Violation(
                        .cacheFreshness,
                        "node \(node.id) serves the stale '\(found.text)' in partition \(key.partition)"
                    )
                }
                mark(.cacheHit)
            }
            let value = ByteSlice("written at \(now)")
            _ = store.put(Store.Value(value), at: key, of: .default, now: 0)
            samples[index].value = value
            context.mix(node.id.number)
        }
    }

    /// Returns the node's cache if it would serve the sample, and checks that the previous owner has stopped.
    private func servingCache(
        _ index: Int,
        on node: SimulatedNode
    ) throws(Violation) -> SimulatedCache? {
        let partition = samples[index].key.partition
        guard let cache = caches[node.index],
            let since = cache.leases.tenure(of: partition, at: cache.now)
        else { return nil }
        defer { samples[index].owner = (node, since) }
        guard let former = samples[index].owner, former.node !== node else { return cache }
        let change = "node \(node.id) serves cache partition \(partition) of epoch \(since)"
        log(change)
        guard since > former.since else {
            throw Violation(
                .cacheExclusivity,
                "\(change) after node \(former.node.id) did in epoch \(former.since)"
            )
        }
        let permission = caches[former.node.index].map {
            $0.leases.flushPermission(for: partition, since: former.since, at: $0.now)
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
        return cache
    }
}
