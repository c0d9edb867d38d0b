/// The error of a call that a policy rejected or interrupted.
public struct ResilienceError: ClassifiedError, CustomStringConvertible {
    /// The reason for a ``ResilienceError``.
    public enum Code: String, Sendable, Hashable {
        /// The call's ``Deadline``, or an inherited one, passed.
        case deadlineExceeded = "deadline_exceeded"

        /// An attempt took longer than its ``AttemptTimeout``.
        case attemptTimedOut = "attempt_timed_out"

        /// A ``CircuitBreaker`` is open.
        case circuitOpen = "circuit_open"

        /// A ``Bulkhead`` is full, and the call could not wait for its turn.
        case bulkheadFull = "bulkhead_full"

        /// A ``RateLimiter`` has no permit that the call could wait for.
        case rateLimited = "rate_limited"

        /// An ``AdaptiveLimiter`` is at its limit, and the call could not wait for its turn.
        case concurrencyLimited = "concurrency_limited"
    }

    /// The reason for the error.
    public let code: Code

    /// The error that an interrupted operation threw, unless it was `CancellationError`.
    public let underlying: (any Error)?

    /// The error of the last attempt that a ``Retry`` repeated before the call was interrupted.
    public internal(set) var earlierError: (any Error)?

    /// Whether an interrupted operation may have been applied.
    public let isOutcomeUnknown: Bool

    /// Whether an interrupted operation may have reached the server.
    public let wasSent: Bool

    /// The time until the policy expects to admit the call, if it knows.
    public let retryAfter: Duration?

    /// Always `true`: every condition that a policy reports is transient.
    public var isRetryable: Bool { true }

    init(rejection code: Code, retryAfter: Duration?) {
        self.code = code
        self.retryAfter = retryAfter
        underlying = nil
        isOutcomeUnknown = false
        wasSent = false
    }

    init(interruption code: Code, of error: any Error) {
        let classification = ErrorClassification(error)
        self.code = code
        retryAfter = classification.retryAfter
        underlying = error is CancellationError ? nil : error
        isOutcomeUnknown = classification.isOutcomeUnknown
        wasSent = classification.wasSent
    }

    /// The reason, whether the call may have been applied, and the underlying errors.
    public var description: String {
        let reason =
            switch code {
            case .deadlineExceeded: "deadline exceeded"
            case .attemptTimedOut: "attempt timed out"
            case .circuitOpen: "circuit breaker is open after too many failures"
            case .bulkheadFull: "too many concurrent calls: make fewer or enlarge the bulkhead"
            case .rateLimited: "rate limit exceeded"
            case .concurrencyLimited: "adaptive concurrency limit reached"
            }
        var text = reason
        text += isOutcomeUnknown ? "; the call may have been applied" : "; the call was not applied"
        if let retryAfter { text += "; retry after \(retryAfter)" }
        if let underlying { text += " (\(underlying))" }
        if let earlierError { text += "; an earlier attempt failed: \(earlierError)" }
        return text
    }
}
