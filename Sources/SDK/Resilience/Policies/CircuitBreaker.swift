internal import Synchronization

/// A policy that rejects calls for a while after too many have failed.
///
/// Transient errors and timeouts count as failures. A permanent error shows that the dependency
/// answers, and counts as a success. Cancelled calls are not counted.
///
/// While the circuit is open, calls fail with ``ResilienceError/Code/circuitOpen``. Then a few probe
/// calls are admitted: one failure opens the circuit again, and it closes when all have succeeded.
/// Give calls a time limit, because a probe that never ends keeps the circuit half-open.
public final class CircuitBreaker: ResiliencePolicy {
    /// The state of a circuit.
    public enum State: String, Sendable, Hashable {
        /// Calls are admitted.
        case closed

        /// Calls are rejected.
        case open

        /// Only probe calls are admitted.
        case halfOpen = "half_open"
    }

    private enum Phase {
        case closed
        case open(until: Duration)
        case halfOpen(admitted: Int, succeeded: Int)
    }

    private struct Circuit {
        var phase = Phase.closed

        /// Increases with each change of state, so that calls admitted before it are ignored.
        var generation = 0
        var calls: SlidingCounter
        var failures: SlidingCounter

        var state: State {
            switch phase {
            case .closed: .closed
            case .open: .open
            case .halfOpen: .halfOpen
            }
        }

        mutating func enter(_ next: Phase) -> State {
            phase = next
            generation += 1
            calls.reset()
            failures.reset()
            return state
        }
    }

    private enum Admission {
        case admitted(generation: Int, change: State?)
        case rejected(retryAfter: Duration?)
    }

    private let failureRate: Double
    private let minimumCalls: Int
    private let openDuration: Duration
    private let probes: Int
    private let slowCallDuration: Duration?
    private let isFailure: @Sendable (any Error) -> Bool
    private let circuit: Mutex<Circuit>

    /// Creates a closed circuit breaker.
    ///
    /// - Parameters:
    ///   - failureRate: The fraction of failed calls that opens the circuit; above 0 and at most 1.
    ///   - minimumCalls: The fewest calls in the window for which the rate is evaluated; at least 1.
    ///   - window: The time for which calls are counted.
    ///   - openDuration: The time for which calls are rejected.
    ///   - probes: The calls that must succeed to close the circuit; at least 1.
    ///   - slowCallDuration: The latency from which any call counts as a failure, or `nil` for none.
    ///   - isFailure: A filter for the transient errors that count as failures.
    public init(
        failureRate: Double = 0.5,
        minimumCalls: Int = 20,
        window: Duration = .seconds(10),
        openDuration: Duration = .seconds(5),
        probes: Int = 3,
        slowCallDuration: Duration? = nil,
        isFailure: @escaping @Sendable (any Error) -> Bool = { _ in true }
    ) {
        precondition(failureRate > 0 && failureRate <= 1, "failureRate must be in (0, 1]")
        precondition(minimumCalls >= 1 && probes >= 1, "minimumCalls and probes must be at least 1")
        self.failureRate = failureRate
        self.minimumCalls = minimumCalls
        self.openDuration = openDuration
        self.probes = probes
        self.slowCallDuration = slowCallDuration
        self.isFailure = isFailure
        let counter = SlidingCounter(window: window)
        circuit = Mutex(Circuit(calls: counter, failures: counter))
    }

    /// The current state; an open circuit becomes half-open with the first call after its open duration.
    public var state: State { circuit.withLock { $0.state } }

    /// Runs the operation unless the circuit is open, and records its outcome.
    public func execute<Value: Sendable>(
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        let start = call.clock.now
        let generation: Int
        switch admit(at: start) {
        case .rejected(let retryAfter):
            throw call.reject(.circuitOpen, retryAfter: retryAfter)
        case .admitted(let current, let change):
            generation = current
            if let change { call.report(.circuitChanged(change)) }
        }
        var signal = HealthSignal.healthy
        defer {
            let now = call.clock.now
            if let slowCallDuration, now - start >= slowCallDuration { signal = .unhealthy }
            if let change = record(signal, generation: generation, at: now) {
                call.report(.circuitChanged(change))
            }
        }
        do {
            return try await operation(call)
        } catch {
            signal = HealthSignal(error)
            if signal == .unhealthy, !Task.isCancelled, !isFailure(error) { signal = .healthy }
            throw error
        }
    }

    private func admit(at now: Duration) -> Admission {
        circuit.withLock { circuit in
            var change: State?
            switch circuit.phase {
            case .closed:
                break
            case .open(let until):
                guard now >= until else { return .rejected(retryAfter: until - now) }
                change = circuit.enter(.halfOpen(admitted: 1, succeeded: 0))
            case .halfOpen(let admitted, let succeeded):
                guard admitted < probes else { return .rejected(retryAfter: nil) }
                circuit.phase = .halfOpen(admitted: admitted + 1, succeeded: succeeded)
            }
            return .admitted(generation: circuit.generation, change: change)
        }
    }

    /// Counts a finished call, and returns the new state if it changed.
    private func record(_ signal: HealthSignal, generation: Int, at now: Duration) -> State? {
        circuit.withLock { circuit in
            guard generation == circuit.generation else { return nil }
            switch (circuit.phase, signal) {
            case (.open, _), (.closed, .inconclusive):
                break
            case (.closed, .healthy), (.closed, .unhealthy):
                circuit.calls.increment(at: now)
                if signal == .unhealthy { circuit.failures.increment(at: now) }
                let calls = circuit.calls.count(at: now)
                let rate = Double(circuit.failures.count(at: now)) / Double(calls)
                if calls >= minimumCalls, rate >= failureRate {
                    return circuit.enter(.open(until: now + openDuration))
                }
            case (.halfOpen, .unhealthy):
                return circuit.enter(.open(until: now + openDuration))
            case (.halfOpen(let admitted, let succeeded), .healthy):
                if succeeded + 1 == probes { return circuit.enter(.closed) }
                circuit.phase = .halfOpen(admitted: admitted, succeeded: succeeded + 1)
            case (.halfOpen(let admitted, let succeeded), .inconclusive):
                circuit.phase = .halfOpen(admitted: admitted - 1, succeeded: succeeded)
            }
            return nil
        }
    }
}
