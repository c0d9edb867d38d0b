internal import Synchronization

/// Charges a computation of unknown size to the pool for requests; one that has no room there runs alone.
///
/// It is first tried within a sixteenth of what the pool has free. If that is too little, it waits instead of
/// being rejected, so every node does the same work. It waits only for other computations, never for a client.
public final class WorkGate: Sendable {
    /// What never waits: the largest batch that a producer sends by default.
    private static let concurrentBytesMin = 1 << 20

    private let pools = Mutex(MemoryPools())
    private let turn = Mutex(())

    public init() {}

    public func charge(to pools: MemoryPools) { self.pools.withLock { $0 = pools } }

    /// Runs `body` with a limit in bytes, and again with `fullLimit` if that was too low.
    ///
    /// It may block, and `body` must not use the gate. Twice the limit is charged, so that `body` may make a copy.
    public func run<Value: Sendable, Failure: Error>(
        upTo fullLimit: Int,
        _ body: (_ limit: Int) throws(Failure) -> Value,
        isTooLarge: (Failure) -> Bool
    ) throws(Failure) -> Value {
        let pools = pools.withLock { $0 }
        func attempt(_ limit: Int) throws(Failure) -> Value {
            let byteCount = min(2 * limit, pools.largeWorkBytes)
            pools.requests.add(byteCount)
            defer { pools.requests.add(-byteCount) }
            return try body(limit)
        }
        let limit = min(fullLimit, max(pools.requests.freeBytes / 16, Self.concurrentBytesMin))
        do {
            return try attempt(limit)
        } catch {
            guard limit < fullLimit, isTooLarge(error) else { throw error }
        }
        return try turn.withLock { (_) throws(Failure) in try attempt(fullLimit) }
    }
}
