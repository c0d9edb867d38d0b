internal import Synchronization

/// A token bucket that limits the rate at which calls start.
///
/// A call without a permit waits for one, unless the queue is full or its ``Deadline`` would pass
/// first. It then fails at once with ``ResilienceError/Code/rateLimited`` and a `retryAfter`.
public final class RateLimiter: ResiliencePolicy {
    private enum Reservation {
        case granted(start: Duration, fullAt: Duration)
        case rejected(wait: Duration)
    }

    private let interval: Duration
    private let burstAllowance: Duration
    private let maxWait: Duration

    /// The time at which the bucket will be full again (the generic cell rate algorithm).
    private let fullAt = Mutex<Duration?>(nil)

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
        burstAllowance = Self.multiply(interval, by: burst - 1)
        maxWait = Self.multiply(interval, by: maxQueued)
    }

    /// Runs the operation once it has a permit.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        let now = call.clock.now
        switch reserve(at: now, remaining: Deadline.remaining) {
        case .rejected(let wait):
            throw call.reject(.rateLimited, retryAfter: wait)
        case .granted(let start, let reservedUntil):
            do {
                if start > now { try await call.clock.sleep(until: start) }
            } catch {
                // Only the last reservation is returned: an earlier one would be issued twice.
                fullAt.withLock { if $0 == reservedUntil { $0 = reservedUntil - interval } }
                throw error
            }
            return try await operation(call)
        }
    }

    private func reserve(at now: Duration, remaining: Duration?) -> Reservation {
        fullAt.withLock { fullAt in
            let base = max(fullAt ?? now, now)
            let wait = base - burstAllowance - now
            if wait > .zero {
                if wait > maxWait { return .rejected(wait: wait) }
                if let remaining, wait >= remaining { return .rejected(wait: wait) }
            }
            fullAt = base + interval
            return .granted(start: now + wait, fullAt: base + interval)
        }
    }

    /// Multiplies without overflow, so that a count of `Int.max` means no limit.
    private static func multiply(_ interval: Duration, by count: Int) -> Duration {
        let forever = Duration.seconds(Int64.max)
        return Double(count) < forever / interval ? interval * count : forever
    }
}
