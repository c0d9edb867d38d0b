internal import Logging
internal import MartletClientCore
internal import MartletResilience
internal import Synchronization

/// Reports partitions whose fetches keep failing although the metadata names their leader.
final class PartitionOutages: Sendable {
    private struct Outage {
        let start: Duration
        var lastWarning: Duration
        var failures = 0
    }

    /// Fewer failures in a row are an ordinary failover, however far apart the fetches were.
    private static let failuresMin = 3
    private static let warningInterval = Duration.seconds(10)

    private let limit: Duration?
    private let outages = Mutex<[TopicPartition: Outage]>([:])

    /// `limit` is for how long a partition may fail; nil for no limit.
    init(limit: Duration?) { self.limit = limit }

    func recordSuccess(of partition: TopicPartition) { outages.withLock { $0[partition] = nil } }

    /// Logs an outage from time to time, and throws `error` once it has lasted for the limit.
    func recordFailure(
        of partition: TopicPartition,
        _ error: KafkaClientError,
        _ context: any RetryContext
    ) throws(MartletError) {
        let now = context.clock.now
        let (outage, warns) = outages.withLock { outages in
            var outage = outages[partition] ?? Outage(start: now, lastWarning: now)
            outage.failures += 1
            let warns = now - outage.lastWarning >= Self.warningInterval
            if warns { outage.lastWarning = now }
            outages[partition] = outage
            return (outage, warns)
        }
        guard outage.failures >= Self.failuresMin else { return }
        let reported = MartletError(kafka: error)
        if let limit, now - outage.start >= limit { throw reported }
        guard warns else { return }
        context.logger.warning(
            "consumer cannot read a partition and keeps trying",
            metadata: ["partition": "\(partition)", "error": "\(reported)"]
        )
    }
}
