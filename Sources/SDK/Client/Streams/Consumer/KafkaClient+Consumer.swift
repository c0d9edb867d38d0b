package import MartletClientCore

extension KafkaClient {
    /// Runs `body` with a consumer for Martlet's own programs, which report `KafkaClientError`s.
    ///
    /// It fails when the cluster is unavailable for the client's timeout, and clamps invalid offsets.
    package nonisolated func withConsumer(
        _ configuration: ConsumerConfiguration,
        _ body: (Consumer) async throws -> Void
    ) async throws {
        var configuration = configuration
        configuration.offsetReset = .nearest
        configuration.unavailabilityTimeout = .milliseconds(max(1, timeoutMilliseconds))
        do {
            try await StreamsClient(core: self).withConsumer(configuration, body)
        } catch {
            throw error.kafkaCause
        }
    }
}

extension Consumer {
    /// Commits these offsets, or else all returned records, unless a rebalance or failover prevents it.
    package func commitIfPossible(_ offsets: [TopicPartition: Int64]? = nil) async throws {
        do {
            if let offsets { try await commit(offsets) } else { try await commit() }
        } catch {
            guard (error as? MartletError)?.isTransientCommitFailure == true else { throw error }
        }
    }
}
