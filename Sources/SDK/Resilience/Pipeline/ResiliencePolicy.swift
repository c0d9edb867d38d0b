/// A strategy that wraps an asynchronous call, such as a retry or a rate limit.
///
/// Compose policies with ``Resilience``. Copies of a policy share its state, so create one for each
/// dependency and keep it.
public protocol ResiliencePolicy: Sendable {
    /// Runs an operation under this policy.
    ///
    /// An implementation may call `operation` any number of times, but repeats it only if
    /// ``ErrorClassification/allowsRetry(of:)`` permits, and returns only after every call has ended.
    ///
    /// - Parameters:
    ///   - call: The call's description and environment, to be passed on to `operation`.
    ///   - operation: The inner policies and the call itself.
    /// - Returns: The operation's result.
    /// - Throws: The operation's error, a ``ResilienceError`` or `CancellationError`.
    func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value
}

extension ResiliencePolicy {
    /// Makes a call under this policy.
    ///
    /// A policy outside a ``Resilience`` pipeline uses the default ``ResilienceEnvironment``.
    ///
    /// - Parameters:
    ///   - idempotency: Whether the call may be repeated when its outcome is unknown.
    ///   - name: The kind of call. It is a metric dimension, so use a fixed word.
    ///   - operation: One attempt. It must return promptly when its task is cancelled.
    /// - Returns: The result of the attempt that succeeded.
    /// - Throws: The operation's error, a ``ResilienceError`` or `CancellationError`.
    public func run<Value: Sendable>(
        _ idempotency: Idempotency = .nonIdempotent,
        name: String = "call",
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try await execute(CallContext(name: name, idempotency: idempotency), operation)
    }
}
