/// An error that tells the policies whether the failed call may be repeated.
public protocol ClassifiedError: Error {
    /// Whether the failure is transient, so that the same request may succeed later.
    ///
    /// This does not imply that a retry is safe: see ``isOutcomeUnknown``.
    var isRetryable: Bool { get }

    /// Whether the request may have been applied, in which case only idempotent calls are retried.
    var isOutcomeUnknown: Bool { get }

    /// The minimum time to wait before a retry. The default is `nil`.
    var retryAfter: Duration? { get }

    /// Whether the request may have reached the server. The default is `true`.
    ///
    /// Retrying a request that was never sent adds no load, so it is not charged to a ``RetryBudget``.
    var wasSent: Bool { get }
}

extension ClassifiedError {
    /// No minimum delay.
    public var retryAfter: Duration? { nil }

    /// The request may have reached the server.
    public var wasSent: Bool { true }
}

/// What the policies know about an error.
public struct ErrorClassification: Sendable, Hashable {
    /// Whether the failure is transient.
    public var isRetryable: Bool

    /// Whether the request may have been applied.
    public var isOutcomeUnknown: Bool

    /// The minimum time to wait before a retry.
    public var retryAfter: Duration?

    /// Whether the request may have reached the server.
    public var wasSent: Bool

    /// Classifies an error.
    ///
    /// A ``ClassifiedError`` describes itself. Any other error has an unknown outcome, and is
    /// retryable unless it is a `CancellationError`.
    ///
    /// - Parameter error: The error of a failed attempt.
    public init(_ error: any Error) {
        let classified = error as? any ClassifiedError
        isRetryable = classified?.isRetryable ?? !(error is CancellationError)
        isOutcomeUnknown = classified?.isOutcomeUnknown ?? true
        retryAfter = classified?.retryAfter
        wasSent = classified?.wasSent ?? true
    }

    /// Returns whether a retry is both useful and safe.
    ///
    /// - Parameter idempotency: Whether the failed call may be applied more than once.
    /// - Returns: `true` if the error is transient, and the call is idempotent or was not applied.
    public func allowsRetry(of idempotency: Idempotency) -> Bool {
        isRetryable && (idempotency == .idempotent || !isOutcomeUnknown)
    }
}
