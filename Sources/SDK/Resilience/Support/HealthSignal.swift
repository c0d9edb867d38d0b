/// What a finished call shows about the health of the dependency.
enum HealthSignal {
    /// The dependency answered, if only with a permanent error.
    case healthy

    /// The call failed with a transient error or ran out of time.
    case unhealthy

    /// The caller cancelled, or an inner policy rejected the call.
    case inconclusive

    /// Interprets an error; call it on the task that caught the error.
    init(_ error: any Error) {
        if Task.isCancelled || error is CancellationError {
            // An outer time limit reaches the inner policies as cancellation.
            self = TimeLimit.expired == nil ? .inconclusive : .unhealthy
        } else if let error = error as? ResilienceError, error.isRejection {
            self = .inconclusive
        } else {
            self = ErrorClassification(error).isRetryable ? .unhealthy : .healthy
        }
    }
}

extension ResilienceError {
    fileprivate var isRejection: Bool { !wasSent && underlying == nil }
}
