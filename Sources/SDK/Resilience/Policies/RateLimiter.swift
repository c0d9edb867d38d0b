internal import Synchronization

/// A token bucket that limits the rate at which calls start.
///
/// A call without a permit waits for one, unless the queue is full or its ``Deadline`` would pass
/// first. It then fails at once with ``ResilienceError/Code/rateLimited`` and a `retryAfter`.
public final class RateLimiter: ResiliencePolicy {
    private struct Bucket {
        /// The time at which the bucket will be full again (the generic cell rate algorithm).
        var fullAt: Duration?
        var waiting = 0
    }

    private enum Admission {
        case granted
        case queued
        case rejected(wait: Duration)
    }

    private let interval: Duration
    private let burstAllowance: Duration
    private let maxQueued: Int
    private let bucket = Mutex(Bucket())

    /// Held by the first call in the queue, which alone waits for a permit.
    ///
    /// No call reserves a permit in advance, so a cancelled call wastes none.
    private let head = PermitPool(limit: 1, maxQueued: .max)

    /// Creates a rate limiter whose bucket is full.
    ///
    /// - Parameters:
    ///   - permits: The calls allowed per period; at least 1.
    ///   - period: The period, which must be positive.
    ///   - burst: The most calls that start at once after a pause; at least 1. The default is `permits`.
    ///   - maxQueued: The most calls that wait for a permit.
    public init(permits: Int, per period: Duration, burst: Int? = nil, maxQueued: Int = 0) {
        let burst = burst ?? permits
        precondition(permits >= 1 && burst >= 1, "permits and burst must be at least 1")
        precondition(period > .zero, "period must be positive")
        precondition(maxQueued >= 0, "maxQueued must not be negative")
        interval = period / permits
        burstAllowance = interval * min(burst - 1, Int(Int32.max))
        self.maxQueued = maxQueued
    }

    /// Runs the operation once it has a permit.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        let now = call.clock.now
        switch admit(at: now, remaining: Deadline.remaining) {
        case .granted: break
        case .queued: try await waitForPermit(call, arrival: now)
        case .rejected(let wait): throw call.reject(.rateLimited, retryAfter: wait)
        }
        return try await operation(call)
    }

    private func admit(at now: Duration, remaining: Duration?) -> Admission {
        bucket.withLock { bucket in
            let fullAt = max(bucket.fullAt ?? now, now)
            let wait = max(fullAt - burstAllowance - now + interval * bucket.waiting, .zero)
            if bucket.waiting == 0, wait == .zero {
                bucket.fullAt = fullAt + interval
                return .granted
            }
            guard bucket.waiting < maxQueued else { return .rejected(wait: wait) }
            if let remaining, wait >= remaining { return .rejected(wait: wait) }
            bucket.waiting += 1
            return .queued
        }
    }

    private func waitForPermit(_ call: CallContext, arrival: Duration) async throws {
        defer { bucket.withLock { $0.waiting -= 1 } }
        try await head.acquire(for: call, orFailWith: .rateLimited)
        defer { head.release() }
        // Counting from the arrival, not from the wake-up, keeps late timers from lowering the rate.
        let fullAt = bucket.withLock { max($0.fullAt ?? arrival, arrival) }
        try await call.clock.sleep(until: fullAt - burstAllowance)
        bucket.withLock { $0.fullAt = fullAt + interval }
    }
}
