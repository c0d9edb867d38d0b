internal import Glibc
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
        let starts = try await client.offsets(of: .start, in: topic)
        let consumer = KafkaConsumer(client, topic: topic, group: group, starts: starts)
        do {
            try await consumer.begin()
            var nextCommit = ContinuousClock.now
            while true {
                try Task.checkCancellation()
                _ = try await consumer.next()
                guard ContinuousClock.now >= nextCommit else { continue }
                try await consumer.commit(except: unprocessed(client))
                nextCommit = .now + Self.commitInterval
            }
        } catch {
            await consumer.close()
            throw error
        }
    }

    /// The first offsets that a lagging group pretends not to have processed yet.
    private func unprocessed(_ client: KafkaClient) async throws -> [Int32: Int64] {
        guard delaySeconds > 0 else { return [:] }
        let now = WallClock.now
        // The delay changes more slowly than time passes, so offsets never move back.
        let delay = delaySeconds * (1 + 0.4 * sin(Double(now) / 100_000))
        return try await client.offsets(of: .time(now - Int64(delay * 1_000)), in: topic)
    }
}
