internal import CoreMetrics
internal import MartletResilience

/// A consumer's metrics, which have the dimension `group`.
struct ConsumerMetrics: Sendable {
    private static let lagInterval = Duration.seconds(1)

    let records: Counter
    let fetchedBytes: Counter
    let decodingFailures: Counter
    let rebalances: Counter
    let lostPartitions: Counter
    let commitFailures: Counter
    let abortedBatches: Counter
    private let dimensions: [(String, String)]

    init(group: String?, _ telemetry: ClientTelemetry) {
        let dimensions = [("group", group ?? "")]
        self.dimensions = dimensions
        records = telemetry.counter("consumer.records", dimensions)
        fetchedBytes = telemetry.counter("consumer.fetched_bytes", dimensions)
        decodingFailures = telemetry.counter("consumer.decoding_failures", dimensions)
        rebalances = telemetry.counter("consumer.rebalances", dimensions)
        lostPartitions = telemetry.counter("consumer.lost_partitions", dimensions)
        commitFailures = telemetry.counter("consumer.commit_failures", dimensions)
        abortedBatches = telemetry.counter("consumer.aborted_batches", dimensions)
    }

    /// Keeps a gauge of each assigned partition's lag, until the task is cancelled.
    func reportLag(of context: ConsumerContext) async throws {
        var gauges: [TopicPartition: Gauge] = [:]
        defer { for gauge in gauges.values { gauge.destroy() } }
        while true {
            try await context.clock.sleep(for: Self.lagInterval)
            let lags = context.state.update { $0.lags() }
            for partition in gauges.keys where lags[partition] == nil {
                gauges.removeValue(forKey: partition)?.destroy()
            }
            for (partition, lag) in lags {
                let partitionLabels = [
                    ("topic", partition.topic), ("partition", "\(partition.partition)"),
                ]
                let gauge =
                    gauges[partition]
                    ?? context.telemetry.gauge("consumer.lag", dimensions + partitionLabels)
                gauges[partition] = gauge
                gauge.record(lag)
            }
        }
    }
}

extension ConsumerState {
    /// How many offsets of each partition were unprocessed, as of its last fetch.
    mutating func lags() -> [TopicPartition: Int64] {
        recordProgress()
        return partitions.states.compactMapValues { state in
            guard let end = state.endOffset, let progress = state.progress else { return nil }
            return max(0, end - progress.processed)
        }
    }
}
