internal import CoreMetrics
internal import Logging

/// An intervention by a policy.
///
/// A call that succeeds at once causes no event, unless it changes a policy's state.
public enum ResilienceEvent: Sendable {
    /// An attempt failed and will be repeated after the delay.
    case retrying(after: Duration, error: any Error)

    /// A retry or a hedged request was not made because its ``RetryBudget`` is spent.
    case budgetExhausted

    /// A hedged request was started.
    case hedging

    /// A policy rejected or interrupted the call.
    case failed(ResilienceError.Code)

    /// A ``Fallback`` is handling the error.
    case fallingBack(error: any Error)

    /// A ``CircuitBreaker`` entered a state.
    case circuitChanged(CircuitBreaker.State)

    /// An ``AdaptiveLimiter`` changed its concurrency limit.
    case limitChanged(Int)

    /// The value of the `event` dimension in metrics and of the `event` key in logs.
    public var name: String {
        switch self {
        case .retrying: "retry"
        case .budgetExhausted: "budget_exhausted"
        case .hedging: "hedge"
        case .failed(let code): code.rawValue
        case .fallingBack: "fallback"
        case .circuitChanged(let state): "circuit_changed_to_\(state.rawValue)"
        case .limitChanged: "limit_changed"
        }
    }

    /// Only changes of a circuit are logged above debug level: other events can occur once per call.
    fileprivate var logLevel: Logger.Level {
        switch self {
        case .circuitChanged(.open): .warning
        case .circuitChanged: .info
        default: .debug
        }
    }

    /// Errors are logged by type only, because their text can contain the caller's secrets.
    fileprivate var metadata: Logger.Metadata {
        switch self {
        case .retrying(let delay, let error):
            ["delay": "\(delay)", "error.type": "\(type(of: error))"]
        case .fallingBack(let error): ["error.type": "\(type(of: error))"]
        case .limitChanged(let limit): ["limit": "\(limit)"]
        case .budgetExhausted, .hedging, .failed, .circuitChanged: [:]
        }
    }

    fileprivate var gauge: (label: String, value: Int)? {
        switch self {
        case .circuitChanged(let state): ("circuit_open", state == .closed ? 0 : 1)
        case .limitChanged(let limit): ("concurrency_limit", limit)
        case .retrying, .budgetExhausted, .hedging, .failed, .fallingBack: nil
        }
    }
}

extension CallContext {
    /// Sends an event to the environment's metrics, logger and handler.
    func report(_ event: ResilienceEvent) {
        let environment = environment
        let factory = environment.metrics ?? MetricsSystem.factory
        let pipeline = [("pipeline", environment.name)]
        Counter(
            label: "martlet_resilience_events_total",
            dimensions: pipeline + [("call", name), ("event", event.name)],
            factory: factory
        ).increment()
        if let (label, value) = event.gauge {
            Gauge(label: "martlet_resilience_\(label)", dimensions: pipeline, factory: factory)
                .record(value)
        }
        environment.logger?.log(
            level: event.logLevel,
            "Resilience policy intervened",
            metadata: event.metadata.merging([
                "pipeline": "\(environment.name)", "call": "\(name)", "event": "\(event.name)",
                "attempt": "\(attempt)",
            ]) { own, _ in own }
        )
        environment.onEvent?(event, self)
    }

    /// Reports that a policy rejected the call before starting it, and returns the error to throw.
    func reject(_ code: ResilienceError.Code, retryAfter: Duration? = nil) -> ResilienceError {
        report(.failed(code))
        return ResilienceError(rejection: code, retryAfter: retryAfter)
    }
}
