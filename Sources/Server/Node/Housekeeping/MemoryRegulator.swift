internal import MartletEnvironment
internal import MartletGroups
internal import MartletOperations
internal import MartletSystemEnvironment

/// Rebalances the node's memory pools by its resident size, at each tick of the home shard.
final class MemoryRegulator {
    /// Half a second between counts of the metadata, which visit every user.
    private static let slowTicks = 10

    private let pools: MemoryPools
    private let workers: WorkerPool
    private let resident = ResidentMemory()
    private let metadata: PoolCharge
    private var metadataVersion: UInt64?
    private var caches: [(charge: PoolCharge, bytesMax: Int, trim: (Int) -> Int)] = []
    private var tickCount = 0

    init(_ pools: MemoryPools, purgingOn workers: WorkerPool) {
        self.pools = pools
        self.workers = workers
        metadata = PoolCharge(to: pools.state)
    }

    /// Adds a cache that has no tick of its own; `trim` evicts down to a size, and returns what remains.
    func addCache(bytesMax: Int, trim: @escaping (Int) -> Int) {
        caches.append((PoolCharge(to: pools.caches), bytesMax, trim))
    }

    func tick(_ shard: Shard) {
        let residentBytes = resident.byteCount ?? 0
        pools.rebalance(residentBytes: residentBytes)
        for (charge, bytesMax, trim) in caches {
            charge.set(trim(charge.pool.limit(upTo: bytesMax, held: charge.byteCount)))
        }
        // A burst of large replies frees tens of megabytes, which the allocator would keep for a second.
        if pools.isShort(residentBytes: residentBytes) {
            _ = workers.submit(.fresh) { ResidentMemory.purge() }
        }
        tickCount += 1
        guard tickCount % Self.slowTicks == 0 else { return }
        if metadataVersion != shard.metadataVersion, let image = shard.metadata {
            metadataVersion = shard.metadataVersion
            metadata.set(MetadataMemory.stateBytes(in: image, on: shard.node))
        }
    }
}
