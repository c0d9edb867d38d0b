internal import MartletResilience

/// How Kafka operations retry.
public enum KafkaRetries {
    /// Makes `persist` try only once, for a caller that has a retry policy and budget of its own.
    @TaskLocal public static var areLeftToCaller = false

    static let backoff = Backoff.constant(.milliseconds(100))
}

extension KafkaCluster {
    var timeout: Duration { .milliseconds(timeoutMilliseconds) }

    /// Retries `body` after transient errors, such as those of an election, until the timeout.
    public func persist<Value: Sendable>(
        _ body: () async throws(KafkaClientError) -> Value
    ) async throws(KafkaClientError) -> Value {
        try await Retry.run(
            for: timeout,
            backoff: KafkaRetries.backoff,
            while: { $0.isRetriable && !KafkaRetries.areLeftToCaller },
            body
        )
    }
}
