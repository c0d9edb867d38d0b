internal import MartletCacheCluster
internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// One process's cache: the real leases and store, without sessions and backed prefixes.
final class SimulatedCache: PartitionHolder {
    /// Partitions whose delayed writes are being flushed.
    private struct Handover {
        let partitions: [Int]
        let epoch: UInt64
        let end: Instant
    }

    let holdsPartitions = true
    let store = Store(limitBytes: 16 << 20, policy: EvictionPolicy(.lru, seed: 1))
    var isLeaving = false
    private(set) var leases: PartitionLeases
    private var handovers: [Handover] = []
    private let clock: any MartletEnvironment.Clock
    private let random: any RandomSource

    init(_ context: FrontContext) {
        leases = PartitionLeases(node: context.shard.node)
        clock = context.clock
        random = context.random
    }

    var now: Instant { clock.now }
    var hasLease: Bool { leases.isCurrent(at: now) }

    func withLeases<Value: Sendable>(
        _ body: @Sendable (inout PartitionLeases, Store) -> Value
    ) -> Value {
        body(&leases, store)
    }

    func renewLease(readStartedAt start: Instant, milliseconds: Int64) {
        leases.renew(readStartedAt: start)
    }

    /// A flush takes from 8 ms to more than a lease.
    func handOver(_ partitions: [Int], lostIn epoch: UInt64, droppedKeys: Int) {
        let duration: UInt64 = 8_000_000 << (random.next() % 9)
        handovers.append(Handover(partitions: partitions, epoch: epoch, end: now + duration))
    }

    func retainTenants(in tenancy: Tenancy) {}

    func suspendRules() {}

    fileprivate func finishHandovers(at now: Instant) {
        for handover in handovers where handover.end <= now {
            leases.finishHandovers(of: handover.partitions, lostIn: handover.epoch)
        }
        handovers.removeAll { $0.end <= now }
    }
}

/// Drives the real `OwnershipKeeper` on the home shard, as `CacheFront` does.
final class SimulatedCacheFront: ProtocolFront {
    let cache: SimulatedCache?
    let connectionCount = 0
    private let keeper: OwnershipKeeper?

    init(_ context: FrontContext) {
        cache = context.shard.id == .home ? SimulatedCache(context) : nil
        keeper = cache.map { OwnershipKeeper(context, node: $0) }
        guard let keeper else { return }
        context.peers.handle(CacheMessage.self) { [weak keeper] in keeper?.receive($0, from: $1) }
    }

    func advance(to now: Instant) {
        cache?.finishHandovers(at: now)
        keeper?.tick()
    }

    func deliver(_ effects: ShardEffects) { keeper?.followMetadata() }

    func flush() {}

    func beginShutdown() {}
}
