internal import Synchronization

/// One of the ``MemoryPools``, which several uses share; any thread may call it, and it takes no lock.
public final class MemoryPool: Sendable {
    /// The room for a few requests of the default maximum size.
    public static let useBytesMin = 4 << 20

    /// The label of its metrics.
    public let name: String
    private let leavesRoom: Bool
    private let limit = Atomic(Int.max)
    private let used = Atomic(0)

    init(name: String, leavesRoom: Bool = false) {
        self.name = name
        self.leavesRoom = leavesRoom
    }

    public var limitBytes: Int { limit.load(ordering: .relaxed) }

    public var usedBytes: Int { used.load(ordering: .relaxed) }

    public var freeBytes: Int { max(0, limitBytes - max(0, usedBytes)) }

    /// Counts `byteCount` regardless of the limit, or releases it if it is negative.
    public func add(_ byteCount: Int) {
        if byteCount != 0 { used.add(byteCount, ordering: .relaxed) }
    }

    /// The limit of a use that holds `held` bytes of the pool: what the other uses leave, up to `bytesMax`.
    ///
    /// A use always keeps an eighth of `bytesMax`, and `bytesMin`. It therefore never waits for memory that
    /// only another use could free, or that nothing can.
    public func limit(upTo bytesMax: Int, atLeast bytesMin: Int = useBytesMin, held: Int) -> Int {
        let room = limitBytes - max(0, usedBytes - held)
        return min(bytesMax, max(leavesRoom ? room / 2 : room, bytesMax / 8, bytesMin))
    }

    func setLimit(_ byteCount: Int) { limit.store(byteCount, ordering: .relaxed) }
}

/// What one owner holds of a pool, until this object is released.
public final class PoolCharge: Sendable {
    public let pool: MemoryPool
    private let held = Atomic(0)

    public init(_ byteCount: Int = 0, to pool: MemoryPool) {
        self.pool = pool
        set(byteCount)
    }

    deinit { set(0) }

    public var byteCount: Int { held.load(ordering: .relaxed) }

    public func set(_ byteCount: Int) {
        guard byteCount != self.byteCount else { return }
        pool.add(byteCount - held.exchange(byteCount, ordering: .relaxed))
    }

    /// Records what the owner holds, and returns the most that it may hold.
    public func limit(upTo bytesMax: Int, holding byteCount: Int) -> Int {
        set(byteCount)
        return pool.limit(upTo: bytesMax, held: byteCount)
    }
}
