import Logging
import MartletModel
import ServiceLifecycle
import Testing

@testable import MartletClient

@Suite(.sharedCluster) struct ProducerTests {
    @Test(arguments: ProducerConfiguration.Compression.allCases)
    func recordsAreStoredAsTheyWereSent(compression: ProducerConfiguration.Compression) async throws
    {
        try await StreamsClient.withNewTopic { client, topic in
            let headers = [
                RecordHeader(name: "a", value: "1"), RecordHeader(name: "a", value: nil),
            ]
            let last = try await client.withProducer(.init(compression: compression)) { producer in
                try await producer.enqueue(
                    ProducerRecord(
                        topic: topic,
                        key: "k",
                        value: "v",
                        headers: headers,
                        timestamp: 1_234
                    )
                )
                try await producer.enqueue(ProducerRecord(topic: topic, key: [], value: nil))
                return try await producer.send(
                    ProducerRecord(topic: topic, value: [1, 2], codec: Codec<[Int]>.json)
                )
            }
            #expect(last == RecordMetadata(topic: topic, partition: 0, offset: 2))
            let records = try await client.storedRecords(in: topic)
            #expect(records.map(\.key?.text) == ["k", "", nil])
            #expect(records.map(\.value?.text) == ["v", nil, "[1,2]"])
            #expect(records.first?.timestamp == 1_234)
            #expect(records.first?.headers.map(\.value?.text) == ["1", nil])
        }
    }

    @Test func manyTasksShareASmallBufferAndKeepTheirOrder() async throws {
        try await StreamsClient.withNewTopic(partitions: 2) { client, first in
            let topics = [first, try await client.createReadyTopic(partitions: 2)]
            var configuration = ProducerConfiguration()
            (configuration.batchBytes, configuration.bufferBytes) = (1_000, 8_000)
            let producer = try client.makeProducer(configuration)
            try await withThrowingDiscardingTaskGroup { group in
                for task in 0..<8 {
                    group.addTask {
                        for number in 0..<200 {
                            let record = ProducerRecord(
                                topic: topics[task % 2],
                                key: "\(task)",
                                value: "\(number)"
                            )
                            try await producer.enqueue(record)
                        }
                    }
                }
            }
            try await producer.flush()
            for task in 0..<8 {
                let partition = try #require(
                    Partitioner.murmur2.partition(ofKey: Array("\(task)".utf8), among: 2)
                )
                let records = try await client.storedRecords(
                    in: topics[task % 2],
                    partition: partition
                )
                #expect(
                    records.filter { $0.key?.text == "\(task)" }.map(\.value?.text)
                        == (0..<200).map { "\($0)" }
                )
            }
        }
    }

    @Test func onlyTheRecordThatIsTooLargeFails() async throws {
        try await StreamsClient.withNewTopic(configs: ["max.message.bytes": "2000"]) {
            client,
            topic in
            let values = (0..<20).map {
                "\($0)" + String(repeating: ".", count: $0 == 7 ? 3_000 : 300)
            }
            try await client.withProducer(.init(linger: .seconds(600))) { producer in
                var deliveries: [Delivery] = []
                for value in values {
                    deliveries.append(
                        try await producer.enqueue(ProducerRecord(topic: topic, value: value))
                    )
                }
                let error = try await streamsError { try await producer.flush() }
                #expect(error.code == .invalidArgument && !error.isOutcomeUnknown)
                await #expect(throws: MartletError.self) { try await deliveries[7].result() }
                #expect(try await deliveries[19].result().offset == 18)
            }
            #expect(try await client.storedValues(in: topic) == values.filter { $0.count < 2_000 })
        }
    }

    @Test func invalidRecordsAreNotAccepted() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            var configuration = ProducerConfiguration()
            configuration.unknownTopicTimeout = .zero
            let producer = try client.makeProducer(configuration)
            let cases: [(ProducerRecord, MartletError.Code)] = [
                (ProducerRecord(topic: uniqueName(), value: "v"), .notFound),
                (ProducerRecord(topic: topic, value: "v", partition: 1), .notFound),
                (ProducerRecord(topic: topic, value: "v", partition: -1), .notFound),
                (ProducerRecord(topic: "", value: "v"), .invalidArgument),
                (ProducerRecord(topic: topic, value: "v", timestamp: -5), .invalidArgument),
            ]
            for (record, code) in cases {
                let error = try await streamsError { try await producer.enqueue(record) }
                #expect(error.code == code)
            }
            try await producer.close()
            let error = try await streamsError {
                try await producer.send(ProducerRecord(topic: topic, value: "v"))
            }
            #expect(error.code == .closed)
            configuration.maxInFlightRequests = 6
            #expect(throws: MartletError.self) { try client.makeProducer(configuration) }
        }
    }

    @Test func newPartitionsComeIntoUse() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            var configuration = ProducerConfiguration(linger: .zero)
            configuration.metadataMaxAge = .zero
            let (eager, lazy) = (try client.makeProducer(configuration), try client.makeProducer())
            for producer in [eager, lazy] {
                try await producer.send(ProducerRecord(topic: topic, value: "v"))
            }
            try await client.admin.increasePartitions(of: topic, to: 2)
            try await client.waitForPartitions(2, of: topic)
            #expect(
                try await lazy.send(ProducerRecord(topic: topic, value: "v", partition: 1)).offset
                    == 0
            )
            try await eventually("a record in the new partition") {
                try await eager.send(ProducerRecord(topic: topic, value: "v")).partition == 1
            }
        }
    }

    @Test func aProducerFollowsATopicThatIsDeletedAndCreatedAgain() async throws {
        try await StreamsClient.withNewTopic(partitions: 2) { client, topic in
            var configuration = ProducerConfiguration()
            configuration.unknownTopicTimeout = .zero
            let producer = try client.makeProducer(configuration)
            let record = ProducerRecord(topic: topic, value: "v", partition: 0)
            try await producer.send(record)
            try await client.admin.deleteTopic(topic)
            try await eventually("the deletion") { (try? await producer.send(record)) == nil }
            #expect(try await streamsError { try await producer.send(record) }.code == .notFound)
            try await client.admin.createTopic(topic, partitions: 1)
            try await client.waitForPartitions(1, of: topic)
            for _ in 0..<3 { try await producer.send(ProducerRecord(topic: topic, value: "new")) }
            #expect(try await client.storedValues(in: topic) == ["new", "new", "new"])
        }
    }

    @Test func aGracefulShutdownDeliversLingeringRecords() async throws {
        try await StreamsClient.withNewTopic { reader, topic in
            let client = try StreamsClient(
                configuration: .patient(SharedCluster.streamsConfiguration)
            )
            let producer = try client.makeProducer(.init(linger: .seconds(600)))
            let group = ServiceGroup(services: [client], logger: Logger(label: "test"))
            async let running: Void = group.run()
            try await producer.enqueue(ProducerRecord(topic: topic, value: "last"))
            await group.triggerGracefulShutdown()
            try await running
            #expect(try await reader.storedValues(in: topic) == ["last"])
            #expect(
                try await streamsError { _ = try await client.admin.listTopics() }.code == .closed
            )
        }
    }

    @Test func cancellationFailsTheRecordsThatWereNotSent() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            let (accepted, continuation) = AsyncStream.makeStream(of: Delivery.self)
            let task = Task {
                defer { continuation.finish() }
                try await client.withProducer(.init(linger: .seconds(600))) { producer in
                    let delivery = try await producer.enqueue(
                        ProducerRecord(topic: topic, value: "v")
                    )
                    continuation.yield(delivery)
                    _ = try await delivery.result()
                }
            }
            let delivery = try #require(await accepted.first { _ in true })
            task.cancel()
            await #expect(throws: (any Error).self) { try await task.value }
            let error = try await streamsError { _ = try await delivery.result() }
            #expect(error.code == .closed && !error.isOutcomeUnknown)
        }
    }

    @Test func plainRequiresTLS() {
        let configuration = ClientConfiguration(
            endpoints: ["localhost:9092"],
            credentials: .password(user: "u", password: "p")
        )
        #expect(throws: MartletError.self) {
            try StreamsClient(configuration: configuration, passwordMechanism: .plain)
        }
    }
}
