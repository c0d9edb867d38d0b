internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletResilience

/// What the components of one consumer share.
final class ConsumerContext: RetryContext {
    let configuration: ConsumerConfiguration
    let state: Monitor<ConsumerState>
    let core: KafkaClient
    let clock: ResilienceClock
    let requestTimeout: Duration
    let logger: Logger
    let telemetry: ClientTelemetry
    let metrics: ConsumerMetrics
    let client: StreamsClient
    let outages: PartitionOutages

    init(_ configuration: ConsumerConfiguration, client: StreamsClient) {
        self.configuration = configuration
        state = Monitor(ConsumerState(configuration))
        outages = PartitionOutages(limit: configuration.unavailabilityTimeout)
        core = client.core
        self.client = client
        clock = client.resilience.environment.clock
        requestTimeout = client.configuration.timeouts.request
        var logger = client.configuration.logger
        logger[metadataKey: "group"] = configuration.groupID.map { .string($0) }
        self.logger = logger
        telemetry = client.telemetry
        metrics = ConsumerMetrics(group: configuration.groupID, telemetry)
    }

    /// Waits until the condition holds or `duration` has passed.
    func wait(
        atMost duration: Duration,
        until isReady: @escaping @Sendable (ConsumerState) -> Bool
    ) async throws {
        try await state.wait(atMost: duration, on: clock, until: isReady)
    }
}
