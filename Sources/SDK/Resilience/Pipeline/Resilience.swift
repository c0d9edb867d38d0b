/// A pipeline of policies, applied from the outermost to the innermost.
///
/// ```swift
/// let resilience = Resilience {
///     Deadline(.seconds(2))
///     Retry()
///     CircuitBreaker()
///     AttemptTimeout(.milliseconds(300))
/// }
/// let user = try await resilience.run(.idempotent) { _ in try await fetchUser() }
/// ```
///
/// Copies share the state of their policies.
public struct Resilience: ResiliencePolicy {
    let policies: [any ResiliencePolicy]
    private var shared: SharedEnvironment

    /// Creates a pipeline.
    ///
    /// - Parameters:
    ///   - environment: The clock, random source and telemetry for all of the policies.
    ///   - policies: The policies, outermost first. A nested pipeline contributes its policies but
    ///     not its environment.
    public init(
        environment: ResilienceEnvironment = .init(),
        @PolicyBuilder _ policies: () -> [any ResiliencePolicy]
    ) {
        self.policies = policies()
        shared = SharedEnvironment(environment)
    }

    /// The clock, random source and telemetry for all of the policies.
    public var environment: ResilienceEnvironment {
        get { shared.environment }
        set { shared = SharedEnvironment(newValue) }
    }

    /// A pipeline that makes each call once, without a time limit.
    public static var none: Resilience { Resilience {} }

    /// Creates the pipeline that Martlet's clients use by default.
    ///
    /// It consists of a ``Deadline``, a ``Bulkhead`` for 1,024 running and 8,192 queued calls, a
    /// ``Retry`` with up to 20 attempts, and an ``AttemptTimeout`` for idempotent calls.
    ///
    /// - Parameters:
    ///   - timeout: The time limit for a call, including retries. Half of it may be spent queueing.
    ///   - attemptTimeout: The time limit for one attempt of an idempotent call, or `nil` for none.
    ///     Other calls are not interrupted early, because they could not be retried.
    ///   - budget: The limit on retries.
    ///   - environment: The clock, random source and telemetry.
    /// - Returns: A pipeline that shares no state with others, except through `budget`.
    public static func standard(
        timeout: Duration = .seconds(10),
        attemptTimeout: Duration? = .seconds(3),
        budget: RetryBudget = .init(),
        environment: ResilienceEnvironment = .init()
    ) -> Resilience {
        Resilience(environment: environment) {
            Deadline(timeout)
            Bulkhead(maxConcurrent: 1024, maxQueued: 8192, maxWait: timeout / 2)
            Retry(maxAttempts: 20, budget: budget)
            if let attemptTimeout {
                AttemptTimeout(attemptTimeout, idempotentOnly: true)
            }
        }
    }

    /// Runs an operation under each of the policies, in this pipeline's environment.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        var call = call
        call.shared = shared
        return try await execute(from: 0, call, operation)
    }

    private func execute<Value: Sendable>(
        from index: Int,
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        guard index < policies.count else { return try await operation(call) }
        guard index < policies.count - 1 else {
            return try await policies[index].execute(call, operation)
        }
        return try await policies[index].execute(call) { call in
            try await execute(from: index + 1, call, operation)
        }
    }
}
