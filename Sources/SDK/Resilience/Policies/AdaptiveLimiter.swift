internal import Synchronization

/// A limit on concurrent calls that follows the dependency's capacity.
///
/// The limit grows while it is in use and latency stays near its baseline. It shrinks when latency
/// rises, which shows that requests are queueing, or when more than a tenth of the calls fail.
/// Calls beyond the limit and the queue fail with ``ResilienceError/Code/concurrencyLimited``.
///
/// Use one limiter for calls of similar cost, since it compares their latencies.
public final class AdaptiveLimiter: ResiliencePolicy {
    private let permits: PermitPool
    private let estimator: Mutex<GradientLimit>

    /// Creates an adaptive limiter.
    ///
    /// - Parameters:
    ///   - initialLimit: The limit at the start. It is clamped to `limits`.
    ///   - limits: The range of the limit, starting at 1 or more.
    ///   - tolerance: The multiple of the baseline latency that is acceptable; at least 1.
    ///   - maxQueued: The most calls that wait for their turn.
    ///   - maxWait: The longest wait in the queue, or `nil` for no limit.
    public init(
        initialLimit: Int = 20,
        limits: ClosedRange<Int> = 1...1000,
        tolerance: Double = 1.5,
        maxQueued: Int = 0,
        maxWait: Duration? = nil
    ) {
        precondition(limits.lowerBound >= 1, "limits must start at 1 or more")
        precondition(tolerance >= 1, "tolerance must be at least 1")
        let initial = GradientLimit(initial: initialLimit, range: limits, tolerance: tolerance)
        permits = PermitPool(limit: initial.limit, maxQueued: maxQueued, maxWait: maxWait)
        estimator = Mutex(initial)
    }

    /// The current limit.
    public var limit: Int { estimator.withLock { $0.limit } }

    /// The number of calls that are running.
    public var running: Int { permits.inUse }

    /// Runs the operation when fewer than the limit are running, and measures it.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try await permits.acquire(for: call, orFailWith: .concurrencyLimited)
        let (start, concurrency) = (call.clock.now, permits.inUse)
        var signal = HealthSignal.healthy
        defer {
            let sample = GradientLimit.Sample(
                start: start,
                end: call.clock.now,
                concurrency: concurrency,
                signal: signal
            )
            var change: Int?
            permits.release {
                change = estimator.withLock { $0.add(sample) }
                return change
            }
            if let change { call.report(.limitChanged(change)) }
        }
        do {
            return try await operation(call)
        } catch {
            signal = HealthSignal(error)
            throw error
        }
    }
}
