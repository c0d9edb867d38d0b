/// Whether a call may be applied more than once.
public enum Idempotency: Sendable, Hashable {
    /// Applying the call twice is harmless, so it may be hedged, and retried after a timeout.
    case idempotent

    /// The call is repeated only after an error that proves it was not applied.
    case nonIdempotent
}

/// The description of one attempt, which each policy passes inward.
public struct CallContext: Sendable {
    /// The kind of call, as it appears in logs and metrics.
    public var name: String

    /// Whether the call may be applied more than once.
    public var idempotency: Idempotency

    /// The attempt's number, starting at 1.
    public var attempt = 1

    /// The hedged request's number within the attempt, or 0 for the original request.
    public var hedge = 0

    var shared = SharedEnvironment.default

    /// The clock, random source and telemetry of the enclosing pipeline.
    public var environment: ResilienceEnvironment { shared.environment }

    var clock: ResilienceClock { shared.environment.clock }
}
