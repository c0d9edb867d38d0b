internal import Glibc
internal import MartletClient
internal import MartletClientCore

/// One member of a demo consumer group.
struct SampleConsumer: Sendable {
    private static let commitInterval = Duration.seconds(2)

    static let all = [
        SampleConsumer(group: "fulfillment", topic: "orders"),
        SampleConsumer(group: "fulfillment", topic: "orders"),
        SampleConsumer(group: "billing", topic: "payments"),
        SampleConsumer(group: "analytics", topic: "orders", delaySeconds: 120),
    ]

    let group: String
    let topic: String

    /// How far the group's committed offsets trail the newest record, on average.
    var delaySeconds = 0.0

    /// Reads and commits until the task is cancelled.
    func consume(with client: KafkaClient) async throws {
        var configuration = ConsumerConfiguration(group: group, topics: [topic])
        configuration.commitPolicy =
            delaySeconds > 0 ? .manual : .automatic(interval: Self.commitInterval)
        try await client.withConsumer(configuration) { consumer in
            var nextCommit = ContinuousClock.now
            for try await _ in consumer.batches()
            where delaySeconds > 0 && ContinuousClock.now >= nextCommit {
                let limits = try await unprocessed(client)
                let offsets = consumer.positions.map { ($0, min($1, limits[$0.partition] ?? $1)) }
                try await consumer.commitIfPossible(Dictionary(uniqueKeysWithValues: offsets))
                nextCommit = .now + Self.commitInterval
            }
        }
    }

    /// The first offsets that a lagging group pretends not to have processed yet.
    private func unprocessed(_ client: KafkaClient) async throws -> [Int32: Int64] {
        let now = WallClock.now
        // The delay changes more slowly than time passes, so offsets never move back.
        let delay = delaySeconds * (1 + 0.4 * sin(Double(now) / 100_000))
        return try await client.partitions.offsets(of: .time(now - Int64(delay * 1_000)), in: topic)
    }
}
