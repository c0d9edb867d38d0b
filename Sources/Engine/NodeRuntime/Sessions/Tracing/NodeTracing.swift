internal import MartletModel

/// The tracing state that the shards of a node share.
public final class NodeTracing: Sendable {
    let sampler: TraceSampler
    let queue: SpanQueue
    private let requestsPerSecond: UInt64

    /// Separate limits, so that traffic without a `traceparent` cannot displace callers' traces.
    private let continued = RateLimiter()
    private let started = RateLimiter()

    /// `requestsPerSecond` limits the sampled requests with a caller's span, and those without one.
    public init(sampler: TraceSampler, queue: SpanQueue, requestsPerSecond: Int) {
        precondition(requestsPerSecond > 0, "the rate limit must be positive")
        self.sampler = sampler
        self.queue = queue
        self.requestsPerSecond = UInt64(requestsPerSecond)
    }

    /// Whether the rate limit allows one more sampled request.
    func admitsRequest(hasParent: Bool, at now: Instant) -> Bool {
        hasParent
            ? continued.admitsEvent(perSecond: requestsPerSecond, at: now)
            : started.admitsEvent(perSecond: requestsPerSecond, at: now)
    }
}

extension RateLimiter {
    /// Charges one event and returns true, unless the bucket is in debt.
    func admitsEvent(perSecond rate: UInt64, at now: Instant) -> Bool {
        guard delay(at: now) == 0 else { return false }
        charge(1, perSecond: rate, at: now)
        return true
    }
}
