/// A policy that replaces a failed call's error with a substitute result.
///
/// It applies to calls whose result type is exactly `Output`, and passes other calls through. It does
/// not apply to a cancelled task, so put it outside any ``Deadline`` whose expiry it should handle.
public struct Fallback<Output: Sendable>: ResiliencePolicy {
    private let handles: @Sendable (any Error) -> Bool
    private let substitute: @Sendable (any Error) async throws -> Output

    /// Creates a fallback.
    ///
    /// - Parameters:
    ///   - output: The result type of the calls to which it applies.
    ///   - handles: A filter for the errors to replace. The default accepts all of them.
    ///   - substitute: A function that makes the result from the error, or throws.
    public init(
        for output: Output.Type = Output.self,
        when handles: @escaping @Sendable (any Error) -> Bool = { _ in true },
        _ substitute: @escaping @Sendable (any Error) async throws -> Output
    ) {
        self.handles = handles
        self.substitute = substitute
    }

    /// Runs the operation, and returns the substitute if it fails.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        do {
            return try await operation(call)
        } catch {
            guard let typed = self as? Fallback<Value>, !Task.isCancelled,
                !(error is CancellationError), handles(error)
            else { throw error }
            call.report(.fallingBack(error: error))
            return try await typed.substitute(error)
        }
    }
}
