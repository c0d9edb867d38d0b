internal import Glibc
internal import MartletBytes
internal import MartletClient
internal import MartletClientCore
internal import MartletKafkaWire

/// A demo topic and its producer.
struct SampleTopic: Sendable {
    /// The past that a new topic is filled with, so that it has records and lag from the start.
    private static let backfillSeconds: Int64 = 180

    /// With `retention.bytes`, this bounds a partition at about 5 MiB.
    private static let segmentSettings = [("segment.bytes", "1048576"), ("segment.ms", "600000")]
    private static let retention = [("retention.ms", "3600000"), ("retention.bytes", "4194304")]

    static let all = [
        SampleTopic(
            name: "orders",
            partitions: 6,
            rate: 8,
            period: 170,
            record: SampleRecord.order
        ),
        SampleTopic(
            name: "payments",
            partitions: 3,
            rate: 5,
            period: 170,
            record: SampleRecord.payment
        ),
        SampleTopic(
            name: "sensor-readings",
            partitions: 4,
            rate: 14,
            period: 73,
            record: SampleRecord.reading
        ),
        SampleTopic(
            name: "inventory",
            partitions: 2,
            rate: 3,
            period: 290,
            isCompacted: true,
            record: SampleRecord.stockLevel
        ),
    ]

    let name: String
    let partitions: Int32

    /// The mean number of records per second.
    let rate: Double

    /// The seconds in which the rate rises and falls once.
    let period: Double
    var isCompacted = false

    /// Makes a record from a number that keeps rising and a timestamp.
    let record: @Sendable (Int64, Int64) -> ProducedRecord

    /// Creates the topic if it is missing, and produces until the task is cancelled.
    func produce(with client: KafkaClient) async throws {
        try await create(with: client)
        var number = try await client.partitions.offsets(of: .end, in: name).values.reduce(0, +)
        var second = WallClock.now / 1_000 - (number == 0 ? Self.backfillSeconds : 0)
        try await client.withWriter(to: name) { producer in
            while true {
                let now = WallClock.now / 1_000
                // After the machine was suspended, the gap is not filled.
                second = min(now, max(second, now - Self.backfillSeconds))
                while second < now {
                    let count = count(inSecond: second)
                    for index in 0..<count {
                        number += 1
                        try await producer.send(
                            record(number, second * 1_000 + index * 1_000 / count)
                        )
                    }
                    second += 1
                }
                try await producer.flush()
                if let refusal = producer.refusal {
                    throw KafkaClientError.refused(refusal.code, refusal.reason)
                }
                try await Task.sleep(for: .milliseconds(1_010 - WallClock.now % 1_000))
            }
        }
    }

    private func count(inSecond second: Int64) -> Int64 {
        let angle = 2 * Double.pi * Double(second) / period
        let wave = 1 + 0.35 * sin(angle) + 0.12 * sin(angle * 3.7)
        return Int64(rate * wave + Double.random(in: 0..<1))
    }

    private func create(with client: KafkaClient) async throws {
        let cleanup = isCompacted ? [("cleanup.policy", "compact")] : Self.retention
        do {
            _ = try await client.topics.create(
                name,
                partitions: partitions,
                settings: (cleanup + Self.segmentSettings).map { (name: $0, value: $1) }
            )
        } catch {
            guard case .refused(.topicAlreadyExists, _) = error else { throw error }
        }
    }
}
