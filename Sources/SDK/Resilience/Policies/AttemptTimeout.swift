/// A time limit for each attempt, to be placed inside a ``Retry`` or ``Hedge``.
///
/// It works like a ``Deadline``, but fails with ``ResilienceError/Code/attemptTimedOut``.
public struct AttemptTimeout: ResiliencePolicy {
    private let timeout: Duration
    private let idempotentOnly: Bool

    /// Creates an attempt timeout.
    ///
    /// - Parameters:
    ///   - timeout: The time that one attempt may take.
    ///   - idempotentOnly: Whether to exempt non-idempotent calls, which cannot be retried after a timeout.
    public init(_ timeout: Duration, idempotentOnly: Bool = false) {
        self.timeout = timeout
        self.idempotentOnly = idempotentOnly
    }

    /// Runs the operation, and cancels it when the timeout passes.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        if idempotentOnly && call.idempotency != .idempotent { return try await operation(call) }
        return try await TimeLimit.enforce(timeout, code: .attemptTimedOut, call, operation)
    }
}
