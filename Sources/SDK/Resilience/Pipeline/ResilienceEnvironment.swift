public import CoreMetrics
public import Logging

/// The clock, random source and telemetry that a pipeline gives to its policies.
public struct ResilienceEnvironment: Sendable {
    /// The pipeline's name in logs and metrics.
    public var name: String

    /// The clock for all delays and time limits.
    public var clock: ResilienceClock

    /// The source of jitter.
    public var random: RandomSource

    /// The logger for events, or `nil` to log nothing.
    public var logger: Logger?

    /// The metrics backend, or `nil` for that of `MetricsSystem`.
    public var metrics: (any MetricsFactory)?

    /// A function that is called with each event, on the caller's task.
    public var onEvent: (@Sendable (ResilienceEvent, CallContext) -> Void)?

    /// Creates an environment.
    ///
    /// - Parameters:
    ///   - name: The pipeline's name in logs and metrics.
    ///   - clock: The clock for all delays and time limits. Tests can pass a ``ManualClock``.
    ///   - random: The source of jitter.
    ///   - logger: The logger for events, or `nil` to log nothing.
    ///   - metrics: The metrics backend, or `nil` for that of `MetricsSystem`.
    ///   - onEvent: A function that is called with each event. It must not block.
    public init(
        name: String = "default",
        clock: any Clock<Duration> = ContinuousClock(),
        random: RandomSource = .init(),
        logger: Logger? = nil,
        metrics: (any MetricsFactory)? = nil,
        onEvent: (@Sendable (ResilienceEvent, CallContext) -> Void)? = nil
    ) {
        self.name = name
        self.clock = ResilienceClock(clock)
        self.random = random
        self.logger = logger
        self.metrics = metrics
        self.onEvent = onEvent
    }
}

/// An environment behind one reference, which keeps a ``CallContext`` cheap to copy.
final class SharedEnvironment: Sendable {
    static let `default` = SharedEnvironment(ResilienceEnvironment())

    let environment: ResilienceEnvironment

    init(_ environment: ResilienceEnvironment) {
        self.environment = environment
    }
}
