/// A policy that repeats a call after a transient failure.
///
/// A non-idempotent call is never repeated after an error whose outcome is unknown. Retries also stop
/// when the attempts or the budget are spent, or when the delay would outlast the ``Deadline``.
///
/// The caller then gets the last attempt's error. If that error is transient and says that the call was
/// not applied, but an earlier attempt may have been, the caller gets the earlier error instead.
public struct Retry: ResiliencePolicy {
    private let maxAttempts: Int
    private let backoff: Backoff
    private let budget: RetryBudget?
    private let maxRetryAfter: Duration
    private let classify: @Sendable (any Error) -> ErrorClassification

    /// Creates a retry policy.
    ///
    /// - Parameters:
    ///   - maxAttempts: The most attempts per call, including the first; at least 1.
    ///   - backoff: The delays between attempts. An error's `retryAfter` is added to them.
    ///   - budget: The limit on retries across calls, or `nil` for none.
    ///   - maxRetryAfter: The longest `retryAfter` to wait for. A longer one ends the call.
    ///   - classify: A function that classifies errors, for types that are not a ``ClassifiedError``.
    public init(
        maxAttempts: Int = 10,
        backoff: Backoff = .standard,
        budget: RetryBudget? = RetryBudget(),
        maxRetryAfter: Duration = .seconds(60),
        classify: @escaping @Sendable (any Error) -> ErrorClassification = { .init($0) }
    ) {
        precondition(maxAttempts >= 1, "maxAttempts must be at least 1")
        self.maxAttempts = maxAttempts
        self.backoff = backoff
        self.budget = budget
        self.maxRetryAfter = maxRetryAfter
        self.classify = classify
    }

    /// Runs the operation until it succeeds or may not be retried.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        budget?.recordCall(at: call.clock.now)
        var call = call
        call.attempt = 1
        var ambiguousError: (any Error)?
        while true {
            try Task.checkCancellation()
            do {
                return try await operation(call)
            } catch {
                let failure = classify(error)
                if failure.isOutcomeUnknown { ambiguousError = error }
                guard let delay = delay(after: failure, of: call) else {
                    throw failure.isRetryable ? ambiguousError ?? error : error
                }
                call.report(.retrying(after: delay, error: error))
                TimeLimit.noteRetry(after: error)
                try await call.clock.sleep(for: delay)
                call.attempt += 1
            }
        }
    }

    /// Returns the delay before the next attempt and charges the budget, or returns `nil` to give up.
    private func delay(after failure: ErrorClassification, of call: CallContext) -> Duration? {
        let retryAfter = max(failure.retryAfter ?? .zero, .zero)
        guard failure.allowsRetry(of: call.idempotency), call.attempt < maxAttempts,
            retryAfter <= maxRetryAfter, !Task.isCancelled
        else { return nil }
        // The sum keeps its jitter, so callers that got the same hint do not return together.
        let delay =
            retryAfter + backoff.delay(beforeRetry: call.attempt, using: call.environment.random)
        if let remaining = Deadline.remaining, delay >= remaining { return nil }
        if failure.wasSent, budget?.tryAcquire(at: call.clock.now) == false {
            call.report(.budgetExhausted)
            return nil
        }
        return delay
    }
}
