/// A fixed limit on concurrent calls, with a bounded first-in, first-out queue.
///
/// A call that finds the queue full, or waits too long, fails with ``ResilienceError/Code/bulkheadFull``.
/// Keep `maxWait` well below the ``Deadline``: otherwise, under sustained overload, every call leaves
/// the queue with too little time to finish.
public struct Bulkhead: ResiliencePolicy {
    private let permits: PermitPool

    /// Creates a bulkhead.
    ///
    /// - Parameters:
    ///   - maxConcurrent: The most calls that run at once; at least 1.
    ///   - maxQueued: The most calls that wait for their turn.
    ///   - maxWait: The longest wait in the queue, or `nil` for no limit.
    public init(maxConcurrent: Int, maxQueued: Int = 0, maxWait: Duration? = nil) {
        precondition(maxConcurrent >= 1, "maxConcurrent must be at least 1")
        permits = PermitPool(limit: maxConcurrent, maxQueued: maxQueued, maxWait: maxWait)
    }

    /// The number of calls that are running.
    public var running: Int { permits.inUse }

    /// The number of calls that are waiting.
    public var queued: Int { permits.queued }

    /// Runs the operation when fewer than the maximum are running.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try await permits.acquire(for: call, orFailWith: .bulkheadFull)
        defer { permits.release() }
        return try await operation(call)
    }
}
