internal import MartletResilience
internal import NIOCore

/// A producer's backoff and retry budget.
struct RetryControl: Sendable {
    /// The delay before a retry, counted from 1.
    var delay: @Sendable (Int) -> TimeAmount

    /// Notes a request that is not a retry.
    var recordCall: @Sendable () -> Void

    /// Takes one retry from the budget, if it has one.
    var acquire: @Sendable () -> Bool

    /// The delay before a retry that waits only for the previous transaction's markers.
    static func markerDelay(_ retry: Int) -> TimeAmount { .milliseconds(1 << min(retry, 7)) }
}

extension RetryControl {
    init(_ configuration: ProducerConfiguration, _ environment: ResilienceEnvironment) {
        let (backoff, budget) = (configuration.backoff, configuration.retryBudget ?? RetryBudget())
        self.init(
            delay: { TimeAmount(backoff.delay(beforeRetry: $0, using: environment.random)) },
            recordCall: { budget.recordCall(at: environment.clock.now) },
            acquire: { budget.tryAcquire(at: environment.clock.now) }
        )
    }
}
