public import MartletResilience

extension MartletError: ClassifiedError {
    /// Converts a resilience policy's own error, and returns any other error as it is.
    package static func wrapping(_ error: any Error) -> any Error {
        guard let error = error as? ResilienceError else { return error }
        let (code, reason): (Code, String) =
            switch error.code {
            case .deadlineExceeded: (.timedOut, "the call's deadline has passed")
            case .attemptTimedOut: (.timedOut, "the last attempt timed out")
            case .circuitOpen: (.unavailable, error.description)
            case .bulkheadFull, .rateLimited, .concurrencyLimited:
                (.resourceExhausted, error.description)
            }
        var detail = (error.underlying as? MartletError).map { ": " + $0.message } ?? ""
        if let earlier = error.earlierError as? MartletError, !detail.hasSuffix(earlier.message) {
            detail += "; an earlier attempt failed: " + earlier.message
        }
        var wrapped = MartletError(
            code,
            reason + detail,
            isRetryable: true,
            isOutcomeUnknown: error.isOutcomeUnknown,
            cause: error
        )
        wrapped.wasSent = error.wasSent
        return wrapped
    }
}

extension Retry {
    /// Repeats an idempotent call until it succeeds, fails permanently or is cancelled.
    package static func whileRetryable<Value>(
        _ call: () async throws -> Value
    ) async throws -> Value {
        do {
            return try await run(while: { ($0 as? MartletError)?.isRetryable == true }, call)
        } catch let error as MartletError where error.isRetryable {
            // Without a limit, only cancellation ends the retries.
            throw CancellationError()
        }
    }
}
