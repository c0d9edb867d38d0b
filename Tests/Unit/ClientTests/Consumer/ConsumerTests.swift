import Logging
import MartletTesting
import Testing

@testable import MartletClient

@Suite(.sharedCluster, .timeLimit(.minutes(5)))
struct ConsumerTests {
    private struct Failure: Error {}

    @Test func recordsOfSeveralTopicsArriveWhole() async throws {
        try await ConsumerFixture.run(partitions: 2) { fixture in
            let other = uniqueName("other")
            try await fixture.client.admin.createTopic(
                other,
                partitions: 1,
                configs: ["retention.ms": "-1"]
            )
            try await fixture.produce(0..<4)
            let headers = [
                RecordHeader(name: "h", value: "1"), RecordHeader(name: "h", value: "2"),
            ]
            try await fixture.produce(
                [ProducerRecord(topic: other, key: [], value: nil, headers: headers, timestamp: 9)],
                ProducerConfiguration(compression: .zstd)
            )
            var configuration = fixture.tuned(
                ConsumerConfiguration(topics: [fixture.topic, other])
            )
            configuration.endOffsets = [
                fixture.partition(0): 2, fixture.partition(1): 1,
                TopicPartition(topic: other, partition: 0): 1,
            ]
            let records = try await fixture.client.withConsumer(configuration) { consumer in
                try await consumer.batches(maxRecords: 2).reduce(into: [ConsumerRecord]()) {
                    #expect((1...2).contains($1.count))
                    $0 += $1
                }
            }
            #expect(
                try records.filter { $0.topic != other }.map { try $0.number }.sorted() == [
                    0, 1, 2,
                ]
            )
            let record = try #require(records.first { $0.topic == other })
            #expect(record.key == [] && record.value == nil && record.timestamp == 9)
            #expect(record.headers == headers)
            #expect(record.withKey { $0.count } == 0)
        }
    }

    @Test func aRecordWhoseProcessingFailedIsNotCommitted() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<10)
            await #expect(throws: Failure.self) {
                try await fixture.client.withConsumer(fixture.standalone) { consumer in
                    for try await record in consumer.records where record.offset == 4 {
                        throw Failure()
                    }
                }
            }
            #expect(try await fixture.committed() == [fixture.partition(): 4])
            try await fixture.client.withConsumer(fixture.standalone) { consumer in
                #expect(try await consumer.take(2) == [4, 5])
                #expect(try await consumer.take(2) == [5, 6])
                try await consumer.commit()
                #expect(try await fixture.committed() == [fixture.partition(): 7])
                #expect(try await consumer.take(1) == [7])
            }
        }
    }

    @Test func aCommitLeavesOutTheBatchThatAnEarlierLoopAbandoned() async throws {
        try await ConsumerFixture.run { fixture in
            let records = (0..<10).map { ProducerRecord(topic: fixture.topic, value: "\($0)") }
            try await fixture.produce(records, ProducerConfiguration(linger: .seconds(600)))
            try await fixture.client.withConsumer(fixture.standalone) { consumer in
                let abandoned = try await consumer.batches().first { _ in true }
                #expect(abandoned?.count == 10)
                #expect(try await consumer.take(1) == [0])
                try await consumer.commit()
                #expect(try await fixture.committed() == [fixture.partition(): 1])
            }
        }
    }

    @Test func manualCommitsAreTheOnlyOnes() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<10)
            var configuration = fixture.standalone
            configuration.commitPolicy = .manual
            let closed = try await fixture.client.withConsumer(configuration) { consumer in
                _ = try await consumer.take(8)
                try await consumer.commit([fixture.partition(): 3])
                let error = await #expect(throws: MartletError.self) {
                    try await consumer.commit([fixture.partition(): 5, fixture.partition(1): 1])
                }
                #expect(error?.code == .notAssigned)
                return consumer
            }
            #expect(try await fixture.committed() == [fixture.partition(): 3])
            let error = await #expect(throws: MartletError.self) { try await closed.take(1) }
            #expect(error?.code == .closed)
        }
    }

    @Test func processedRecordsAreCommittedPeriodicallyAndOnCancellation() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<3)
            var periodic = fixture.standalone
            periodic.commitPolicy = .automatic(interval: .milliseconds(50))
            try await fixture.whileConsuming(periodic, into: .init()) { _ in
                try await eventually("a commit") {
                    try await fixture.committed() == [fixture.partition(): 3]
                }
            }
            try await fixture.produce(3..<9)
            let task = Task {
                try await fixture.client.withConsumer(fixture.standalone) { consumer in
                    for try await record in consumer.records where record.offset == 6 {
                        withUnsafeCurrentTask { $0?.cancel() }
                    }
                }
            }
            await #expect(throws: CancellationError.self) { try await task.value }
            #expect(try await fixture.committed() == [fixture.partition(): 6])
        }
    }

    @Test func recordsThatDoNotDecodeGoToTheHandler() async throws {
        try await ConsumerFixture.run { fixture in
            let values: [[UInt8]?] = [Array("1".utf8), Array("x".utf8), nil, Array("4".utf8)]
            try await fixture.produce(
                values.map { ProducerRecord(topic: fixture.topic, value: $0) }
            )
            var configuration = fixture.standalone
            configuration.endOffsets = [fixture.partition(): 4]
            try await fixture.client.withConsumer(configuration) { consumer in
                let error = await #expect(throws: MartletError.self) {
                    for try await _ in consumer.records(
                        of: Int.self,
                        onDecodingFailure: { throw $1 }
                    ) {}
                }
                #expect(
                    error?.message
                        == "cannot decode a value as Int at offset 1 of \(fixture.topic)-0"
                )
                let skipped = ConsumerFixture.Log<Int64>()
                let batches = consumer.batches(of: Int?.self) { record, _ in
                    skipped.append(record.offset)
                }
                let decoded = try await batches.reduce(into: [Int?]()) { $0 += $1.map(\.value) }
                #expect(decoded == [nil, 4])
                #expect(skipped.all == [1])
            }
            #expect(try await fixture.committed() == [fixture.partition(): 4])
        }
    }

    @Test func seekingAndPausing() async throws {
        try await ConsumerFixture.run(partitions: 2) { fixture in
            try await fixture.produce(0..<20)
            try await fixture.client.withConsumer(fixture.standalone) { consumer in
                let (even, odd) = (fixture.partition(0), fixture.partition(1))
                consumer.pause([odd])
                var records = consumer.records.makeAsyncIterator()
                let steps: [(Consumer.Position, Int)] = [
                    (.offset(3), 6), (.earliest, 0), (.timestamp(11), 12),
                ]
                for (position, expected) in steps {
                    try consumer.seek(even, to: position)
                    #expect(try await records.next()?.number == expected)
                }
                consumer.pause([even])
                consumer.resume([odd])
                #expect(try await records.next()?.number == 1)
                try consumer.seek(odd, to: .latest)
                consumer.resume([even])
                #expect(try await records.next()?.number == 14)
                try await eventually("the end") { consumer.positions == [even: 8, odd: 10] }
                #expect(consumer.lag[even] == 3)
                #expect(throws: MartletError.self) {
                    try consumer.seek(fixture.partition(2), to: .latest)
                }
            }
        }
    }

    @Test func anOffsetOutOfRangeFollowsTheResetPolicy() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<3)
            var configuration = fixture.tuned(ConsumerConfiguration(partitions: fixture.partitions))
            configuration.initialOffsets = [fixture.partition(): 100]
            #expect(
                try await fixture.client.withConsumer(configuration) { try await $0.take(1) } == [0]
            )
            configuration.offsetReset = .latest
            try await fixture.client.withConsumer(configuration) { consumer in
                try await eventually("a reset") { consumer.positions == [fixture.partition(): 3] }
            }
            configuration.offsetReset = .fail
            let error = await #expect(throws: MartletError.self) {
                try await fixture.client.withConsumer(configuration) { try await $0.take(1) }
            }
            #expect(error?.code == .invalidOffset)
        }
    }

    @Test func aMissingTopicIsAnErrorUnlessTheConsumerWaitsForIt() async throws {
        var settings = SharedCluster.streamsConfiguration
        settings.timeouts.request = .seconds(1)
        settings.logger.logLevel = .error
        let topic = uniqueName("late")
        var configuration = ConsumerConfiguration(topics: [topic])
        let error = await #expect(throws: MartletError.self) {
            try await StreamsClient.withClient(configuration: settings) { client in
                try await client.withConsumer(configuration) { _ in }
            }
        }
        #expect(error?.code == .notFound)
        configuration.waitsForTopics = true
        try await ConsumerFixture.run { [configuration] fixture in
            async let numbers = fixture.client.withConsumer(configuration) { try await $0.take(1) }
            try await fixture.client.admin.createTopic(topic, partitions: 1)
            try await fixture.produce([ProducerRecord(topic: topic, value: "7")])
            let received = try await numbers
            #expect(received == [7])
        }
    }

    @Test func abortedRecordsAreHiddenUnlessRequested() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.client.withTransactionalProducer(id: uniqueName()) { producer in
                for number in 1...3 {
                    try? await producer.withTransaction { transaction in
                        _ = try await transaction.send(
                            .init(topic: fixture.topic, value: "\(number)")
                        )
                        if number == 2 { throw Failure() }
                    }
                }
            }
            var configuration = fixture.tuned(ConsumerConfiguration(topics: [fixture.topic]))
            #expect(
                try await fixture.client.withConsumer(configuration) { try await $0.take(2) } == [
                    1, 3,
                ]
            )
            configuration.isolation = .readUncommitted
            #expect(
                try await fixture.client.withConsumer(configuration) { try await $0.take(2) } == [
                    1, 2,
                ]
            )
        }
    }

    @Test func prefetchingStopsWhileTheApplicationStalls() async throws {
        try await ConsumerFixture.run { fixture in
            var small = ProducerConfiguration()
            small.batchBytes = 4_096
            let value = [UInt8](repeating: 1, count: 1_000)
            try await fixture.produce(
                Array(repeating: ProducerRecord(topic: fixture.topic, value: value), count: 300),
                small
            )
            var configuration = fixture.tuned(ConsumerConfiguration(topics: [fixture.topic]))
            configuration.maxBufferedBytes = 40_000
            configuration.endOffsets = [fixture.partition(): 300]
            try await fixture.client.withConsumer(configuration) { consumer in
                let buffered = { consumer.context.state.read { $0.partitions.bufferedBytes } }
                try await eventually("a full buffer") { buffered() > 20_000 }
                var count = 0
                for try await _ in consumer.records {
                    count += 1
                    #expect(buffered() <= 40_000)
                }
                #expect(count == 300)
            }
        }
    }
}
