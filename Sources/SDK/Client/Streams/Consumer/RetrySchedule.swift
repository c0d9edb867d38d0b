internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletResilience

/// What the background tasks of a consumer or a share consumer need to retry their requests.
protocol RetryContext: Sendable {
    var client: StreamsClient { get }
    var clock: ResilienceClock { get }
    var logger: Logger { get }
}

extension RetryContext {
    /// The jittered pause before a retry, counted from 1.
    func delay(beforeRetry retry: Int) -> Duration {
        Backoff.standard.delay(beforeRetry: retry, using: client.resilience.environment.random)
    }

    /// Asks another broker from time to time, because an isolated one keeps naming stale leaders.
    func switchBroker(afterFailures failures: Int) async {
        if failures.isMultiple(of: 3) { await client.core.switchDefaultBroker() }
    }

    /// Rethrows `error` as the SDK reports it, unless it is a transient failure of a request.
    func requireTransient(_ error: any Error) throws {
        try Task.checkCancellation()
        guard let failure = error as? KafkaClientError else { throw error }
        let reported = MartletError(kafka: failure)
        guard reported.isRetryable else { throw reported }
        try client.checkOpen()
    }
}

/// Paces the attempts of an operation that keeps failing.
struct RetrySchedule {
    /// A failover takes a few attempts, which are not worth a warning.
    private static let failuresPerWarning = 8

    private let operation: String
    private let limit: Duration?
    private let context: any RetryContext
    private var failures = 0
    private var firstFailure: Duration?

    /// `limit` is for how long after the first failure attempts are made; nil for no limit.
    init(_ operation: String, limit: Duration? = nil, _ context: any RetryContext) {
        self.operation = operation
        self.limit = limit
        self.context = context
    }

    mutating func reset() {
        failures = 0
        firstFailure = nil
    }

    /// Waits before the next attempt, or throws `error` if the limit has passed.
    mutating func pause(after error: any Error) async throws {
        try Task.checkCancellation()
        var reported = error
        if let failure = error as? KafkaClientError { reported = MartletError(kafka: failure) }
        let now = context.clock.now
        let first = firstFailure ?? now
        if let limit, now - first >= limit { throw reported }
        firstFailure = first
        failures += 1
        context.logger.log(
            level: failures.isMultiple(of: Self.failuresPerWarning) ? .warning : .debug,
            "consumer request failed and will be retried",
            metadata: ["operation": "\(operation)", "error": "\(reported)"]
        )
        let code = (error as? KafkaClientError)?.code
        if ![.unstableOffsetCommit, .rebalanceInProgress, .unknownTopicOrPartition].contains(code) {
            await context.switchBroker(afterFailures: failures)
        }
        try await context.clock.sleep(for: context.delay(beforeRetry: failures))
    }
}
