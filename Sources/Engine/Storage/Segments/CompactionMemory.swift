/// The memory for the keys that one pass of a compaction collects, until this value is released.
///
/// A pass takes at most a quarter of what the pool has free. It never waits: fewer keys only take more passes.
public struct CompactionMemory: Sendable {
    /// An entry of the key map, while that grows.
    private static let keyBytes = 100

    /// The limit for the pass's `Compactor`.
    public let keysMax: Int
    private let charge: PoolCharge

    /// Reserves for `recordCount` records that have not been compacted yet, but at most `keysMax` keys.
    public init(recordCount: Int, keysMax: Int, in pool: MemoryPool) {
        let granted = max(pool.freeBytes / 4, MemoryPool.useBytesMin) / Self.keyBytes
        self.keysMax = min(keysMax, granted)
        charge = PoolCharge(min(max(0, recordCount), self.keysMax) * Self.keyBytes, to: pool)
    }
}
