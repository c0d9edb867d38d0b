internal import MartletClient
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// A demo topic and its producer.
struct SampleTopic: Sendable {
    /// The past that a new topic is filled with, so that it has records and lag from the start.
    private static let backfillNanoseconds: UInt64 = 180_000_000_000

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

    /// The seconds from one burst to the next.
    let period: Double
    var isCompacted = false

    /// Makes a record from a number that keeps rising and a timestamp.
    let record: @Sendable (Int64, Int64) -> ProducedRecord

    /// Creates the topic if it is missing, and produces until the task is cancelled.
    func produce(with client: KafkaClient) async throws {
        try await create(with: client)
        var number = try await client.partitions.offsets(of: .end, in: name).values.reduce(0, +)
        let (start, past) = (Uptime.now, number == 0 ? Self.backfillNanoseconds : 0)
        var loop = LoadLoop(workload, start: 0)
        try await client.withWriter(to: name) { producer in
            while true {
                let (now, time) = (past + Uptime.since(start), WallClock.now)
                while loop.isDue(at: now) {
                    let age = now - loop.take(at: now).intended
                    // After the process was suspended, the gap is not filled.
                    guard age <= Self.backfillNanoseconds else { continue }
                    number += 1
                    try await producer.send(record(number, time - Int64(age / 1_000_000)))
                }
                try await producer.flush()
                if let refusal = producer.refusal {
                    throw KafkaClientError.refused(refusal.code, refusal.reason)
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Endless, with `rate` as the mean over bursts and the time between them.
    private var workload: Workload {
        Workload(
            count: .max,
            rate: 0.8 * rate,
            bursts: Workload.Bursts(rate: 1.4 * rate, period: period, length: period / 3),
            seed: .random(in: 0 ... .max),
            weights: [.produce: 1],
            topics: [Workload.Topic(name: name)]
        )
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
