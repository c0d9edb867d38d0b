import Logging
import MartletClient
import Synchronization
import Testing

/// A client, a new topic and a new group.
struct ConsumerFixture: Sendable {
    /// Values that several tasks append to.
    final class Log<Element: Sendable>: Sendable {
        private let storage = Mutex<[Element]>([])

        var all: [Element] { storage.withLock { $0 } }

        func append(_ element: Element) { storage.withLock { $0.append(element) } }
    }

    let client: StreamsClient
    let partitionCount: Int32
    let topic = uniqueName("input")
    let group = uniqueName("group")

    static func run(
        partitions: Int32 = 1,
        configuration: ClientConfiguration = SharedCluster.streamsConfiguration,
        _ body: (ConsumerFixture) async throws -> Void
    ) async throws {
        var configuration = configuration
        configuration.timeouts.request = .seconds(60)
        configuration.logger.logLevel = .error
        try await StreamsClient.withClient(configuration: configuration) { client in
            let fixture = ConsumerFixture(client: client, partitionCount: partitions)
            // The records' timestamps are in 1970.
            try await client.admin.createTopic(
                fixture.topic,
                partitions: partitions,
                configs: ["retention.ms": "-1"]
            )
            try await body(fixture)
        }
    }

    func partition(_ index: Int32 = 0) -> TopicPartition {
        TopicPartition(topic: topic, partition: index)
    }

    var partitions: Set<TopicPartition> { Set((0..<partitionCount).map(partition)) }

    /// A group member that notices rebalances quickly, and never commits on a timer.
    var member: ConsumerConfiguration {
        tuned(ConsumerConfiguration(group: group, topics: [topic]))
    }

    /// A consumer that commits to the group without waiting to join it.
    var standalone: ConsumerConfiguration {
        tuned(ConsumerConfiguration(partitions: partitions, committingTo: group))
    }

    func tuned(_ configuration: ConsumerConfiguration) -> ConsumerConfiguration {
        var configuration = configuration
        configuration.heartbeatInterval = .milliseconds(100)
        configuration.maxFetchWait = .milliseconds(200)
        configuration.commitPolicy = .automatic(interval: .seconds(3_600))
        return configuration
    }

    /// Produces each number to the partition `number % partitionCount`, with itself as the time.
    func produce(_ numbers: Range<Int>) async throws {
        try await produce(
            numbers.map {
                ProducerRecord(
                    topic: topic,
                    value: "\($0)",
                    partition: Int32($0) % partitionCount,
                    timestamp: Int64($0)
                )
            }
        )
    }

    func produce(
        _ records: [ProducerRecord],
        _ settings: ProducerConfiguration = .init()
    ) async throws {
        try await client.withProducer(settings) { producer in
            for record in records { try await producer.enqueue(record) }
        }
    }

    func committed() async throws -> [TopicPartition: Int64] {
        try await client.admin.committedOffsets(ofGroup: group).mapValues(\.offset)
    }

    /// Runs a consumer that logs its records while `body` runs, and then stops it gracefully.
    func whileConsuming(
        _ configuration: ConsumerConfiguration,
        into log: Log<Int>,
        _ body: (Consumer) async throws -> Void
    ) async throws {
        try await client.withConsumer(configuration) { consumer in
            async let reading: Void = {
                for try await record in consumer.records { log.append(try record.number) }
            }()
            try await body(consumer)
            consumer.stop()
            try await reading
        }
    }
}

extension ConsumerRecord {
    var number: Int { get throws { try decodeValue(using: .json) } }
}

extension Consumer {
    /// The next records' values; the last of them stays unprocessed.
    func take(_ count: Int) async throws -> [Int] {
        var numbers: [Int] = []
        for try await record in records {
            numbers.append(try record.number)
            if numbers.count == count { break }
        }
        return numbers
    }
}
