/// A time limit for a call, which nested calls inherit.
///
/// When the limit passes, the operation's task is cancelled and awaited. If the operation still returns
/// a value, the caller gets it. Otherwise the call fails with ``ResilienceError/Code/deadlineExceeded``.
/// A nested deadline can shorten the inherited one, but cannot extend it.
public struct Deadline: ResiliencePolicy {
    /// The time that a call may take.
    public let timeout: Duration

    /// Creates a deadline.
    ///
    /// - Parameter timeout: The time that a call may take. Unless it is positive, no call is started.
    public init(_ timeout: Duration) {
        self.timeout = timeout
    }

    /// The time until the current task's earliest deadline or attempt timeout, or `nil` if it has none.
    ///
    /// It is never negative. Pass it to a server so that it can drop work that is no longer awaited.
    public static var remaining: Duration? { TimeLimit.remaining }

    /// Runs a function that does not inherit the current deadline.
    ///
    /// Use it around the creation of an unstructured task that is independent of the current call.
    /// It does not protect the current task from cancellation.
    ///
    /// - Parameter body: The function to run.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`.
    public static func ignoringInherited<Value: Sendable>(
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        try await TimeLimit.$innermost.withValue(nil) { try await body() }
    }

    /// Runs the operation, and cancels it when the deadline passes.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try await TimeLimit.enforce(timeout, code: .deadlineExceeded, call, operation)
    }
}
