/// A policy that sends another request when an idempotent call is slow, and takes the first answer.
///
/// The first success or permanent error ends the call; the other requests are cancelled and awaited.
/// A transient error ends it only when no other request is running, so put a ``Retry`` outside to
/// handle failures. Non-idempotent calls are never hedged.
public struct Hedge: ResiliencePolicy {
    private enum Delay {
        case fixed(Duration)
        case measured(LatencyPercentile)
    }

    private enum Event<Value: Sendable>: Sendable {
        case succeeded(Value)
        case failed(any Error)
        case delayElapsed
    }

    private let delay: Delay
    private let maxHedges: Int
    private let budget: RetryBudget?

    /// Creates a policy that hedges after a fixed delay.
    ///
    /// - Parameters:
    ///   - delay: The time between one request and the next.
    ///   - maxHedges: The most additional requests per call; at least 1.
    ///   - budget: The limit on additional requests across calls, or `nil` for none. Do not share it
    ///     with a ``Retry`` in the same pipeline, or each call is counted twice.
    public init(after delay: Duration, maxHedges: Int = 1, budget: RetryBudget? = RetryBudget()) {
        self.init(delay: .fixed(delay), maxHedges: maxHedges, budget: budget)
    }

    /// Creates a policy that hedges after a percentile of the latencies of recent successful calls.
    ///
    /// - Parameters:
    ///   - percentile: The percentile, above 0 and below 100.
    ///   - initialDelay: The delay until enough latencies have been measured.
    ///   - maxHedges: The most additional requests per call; at least 1.
    ///   - budget: The limit on additional requests across calls, or `nil` for none.
    public init(
        afterPercentile percentile: Double,
        initialDelay: Duration,
        maxHedges: Int = 1,
        budget: RetryBudget? = RetryBudget()
    ) {
        let latency = LatencyPercentile(percentile, initial: initialDelay)
        self.init(delay: .measured(latency), maxHedges: maxHedges, budget: budget)
    }

    private init(delay: Delay, maxHedges: Int, budget: RetryBudget?) {
        precondition(maxHedges >= 1, "maxHedges must be at least 1")
        self.delay = delay
        self.maxHedges = maxHedges
        self.budget = budget
    }

    /// The current time between one request and the next.
    public var currentDelay: Duration {
        switch delay {
        case .fixed(let delay): delay
        case .measured(let latency): latency.value
        }
    }

    /// Runs the operation, and runs it again concurrently if it is slow.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        guard call.idempotency == .idempotent else { return try await operation(call) }
        try Task.checkCancellation()
        let start = call.clock.now
        budget?.recordCall(at: start)
        return try await withThrowingTaskGroup(of: Event<Value>.self) { group in
            defer { group.cancelAll() }
            var (started, running) = (1, 1)
            var ambiguousError: (any Error)?
            launch(0, of: call, operation, in: &group)
            while let event = try await group.next() {
                switch event {
                case .succeeded(let value):
                    if case .measured(let latency) = delay { latency.add(call.clock.now - start) }
                    return value
                case .failed(let error):
                    let failure = ErrorClassification(error)
                    guard failure.isRetryable else { throw error }
                    if failure.isOutcomeUnknown { ambiguousError = error }
                    running -= 1
                    if running == 0 { throw ambiguousError ?? error }
                case .delayElapsed:
                    guard mayHedge(call) else { continue }
                    launch(started, of: call, operation, in: &group)
                    started += 1
                    running += 1
                }
            }
            preconditionFailure("the last request to end returns or throws")
        }
    }

    private func mayHedge(_ call: CallContext) -> Bool {
        guard !Task.isCancelled else { return false }
        let isAllowed = budget?.tryAcquire(at: call.clock.now) ?? true
        call.report(isAllowed ? .hedging : .budgetExhausted)
        return isAllowed
    }

    /// Starts a request, and the delay before the next one if there may be one.
    private func launch<Value: Sendable>(
        _ number: Int,
        of call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value,
        in group: inout ThrowingTaskGroup<Event<Value>, any Error>
    ) {
        group.addTask {
            var call = call
            call.hedge = number
            do {
                return .succeeded(try await operation(call))
            } catch {
                return .failed(error)
            }
        }
        guard number < maxHedges else { return }
        let next = call.clock.now + currentDelay
        group.addTask {
            // On cancellation the requests decide the result, since one may still return a value.
            try? await call.clock.sleep(until: next)
            return .delayElapsed
        }
    }
}
