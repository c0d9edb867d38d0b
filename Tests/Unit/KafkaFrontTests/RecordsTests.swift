import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Records in and out, as a client sees it.
@Suite(.shards(1, 3)) struct RecordsTests {
    private func batch(_ values: [String], time: Int64 = Broker.wallTime) -> ByteSlice {
        var builder = BatchBuilder()
        for value in values { builder.add(key: nil, value: ByteSlice(value), timestamp: time) }
        return builder.batch
    }

    private func fetch(
        _ topic: String,
        from offset: Int64,
        wait: Int32 = 0,
        leastBytes: Int32 = 1
    ) -> FetchRequest {
        FetchRequest(
            maxWaitMs: wait,
            minBytes: leastBytes,
            topics: [
                FetchRequest.Topic(
                    name: ByteSlice(topic),
                    partitions: [
                        FetchRequest.Partition(
                            index: 0,
                            fetchOffset: offset,
                            partitionMaxBytes: 1 << 20
                        )
                    ]
                )
            ]
        )
    }

    private func values(_ response: FetchResponse) throws -> [String] {
        let records = try #require(response.topics.first?.partitions.first?.records)
        var rest = records.joined
        var values: [String] = []
        while let count = RecordBatch.byteCount(atStartOf: rest) {
            let batch = try RecordBatch(rest[0..<count])
            #expect(batch.hasSoundChecksum)
            var reader = try #require(batch.records)
            while let record = try reader.next() {
                values.append("\(record.offset):\(record.value ?? "-")")
            }
            rest = rest[count..<rest.count]
        }
        return values
    }

    @Test func whatIsProducedIsFetchedWithItsOffsets() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        for (place, values) in [["a", "b"], ["c"]].enumerated() {
            let answer: ProduceResponse = try client.ask(
                ProduceRequest(batch(values), to: "orders"),
                version: 9
            )
            let partition = try #require(answer.topics.first?.partitions.first)
            #expect(partition.errorCode == .none)
            #expect(partition.baseOffset == [0, 2][place])
        }
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(try values(fetched) == ["0:a", "1:b", "2:c"])
        #expect(fetched.topics.first?.partitions.first?.highWatermark == 3)
        let rest: FetchResponse = try client.ask(fetch("orders", from: 2), version: 11)
        #expect(try values(rest) == ["2:c"])
    }

    @Test func aFetchWaitsForRecords() throws {
        let broker = Broker()
        try broker.create("orders")
        let consumer = Client(broker)
        let producer = Client(broker)
        try consumer.send(fetch("orders", from: 0, wait: 10_000), version: 11)
        let early: FetchResponse? = try consumer.answer(version: 11)
        #expect(early == nil)
        let _: ProduceResponse = try producer.ask(
            ProduceRequest(batch(["a"]), to: "orders"),
            version: 9
        )
        let fetched: FetchResponse = try #require(try consumer.answer(version: 11))
        #expect(try values(fetched) == ["0:a"])
    }

    @Test func aFetchThatFindsNothingIsAnsweredWhenItsTimeIsUp() throws {
        let broker = Broker()
        try broker.create("orders")
        let consumer = Client(broker)
        try consumer.send(fetch("orders", from: 0, wait: 500), version: 11)
        broker.pass(milliseconds: 400)
        let early: FetchResponse? = try consumer.answer(version: 11)
        #expect(early == nil)
        broker.pass(milliseconds: 200)
        let fetched: FetchResponse = try #require(try consumer.answer(version: 11))
        #expect(try values(fetched).isEmpty)
    }

    @Test func answersComeInTheOrderOfTheirRequests() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let first = try client.send(fetch("orders", from: 0, wait: 500), version: 11)
        let second = try client.send(fetch("orders", from: 0, wait: 100), version: 11)
        broker.pass(milliseconds: 300)
        let early: FetchResponse? = try client.answer(version: 11)
        #expect(early == nil)
        broker.pass(milliseconds: 300)
        for request in [first, second] {
            let answer: FetchResponse? = try client.answer(version: 11, correlation: request)
            #expect(answer != nil)
        }
    }

    /// As librdkafka does while it fetches from other partitions: each answer waits for those before.
    @Test func whoAsksForSomethingElseDoesNotWaitForRecords() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let first = try client.send(fetch("orders", from: 0, wait: 10_000), version: 11)
        let second = try client.send(APIVersionsRequest(), version: 0)
        let fetched: FetchResponse? = try client.answer(version: 11, correlation: first)
        #expect(fetched?.errorCode == KafkaErrorCode.none)
        let versions: APIVersionsResponse? = try client.answer(version: 0, correlation: second)
        #expect(versions != nil)
    }

    @Test func offsetsOutsideTheLogAreRefused() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let fetched: FetchResponse = try client.ask(
            fetch("orders", from: 1, wait: 10_000),
            version: 11
        )
        #expect(fetched.topics.first?.partitions.first?.errorCode == .offsetOutOfRange)
    }

    @Test func unknownTopicsAndPartitionsAreRefused() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        for (topic, partition) in [("none", Int32(0)), ("orders", 1), ("orders", -1)] {
            let answer: ProduceResponse = try client.ask(
                ProduceRequest(batch(["a"]), to: ByteSlice(topic), partition: partition),
                version: 9
            )
            let found = try #require(answer.topics.first?.partitions.first)
            #expect(found.errorCode == .unknownTopicOrPartition)
        }
    }

    @Test func brokenBatchesAreRefusedAndTheConnectionStays() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        var bytes = batch(["a"]).array
        bytes[bytes.count - 1] ^= 1
        let answer: ProduceResponse = try client.ask(
            ProduceRequest(ByteSlice(bytes), to: "orders"),
            version: 9
        )
        #expect(answer.topics.first?.partitions.first?.errorCode == .corruptMessage)
        #expect(client.isOpen)
    }

    @Test func batchesLargerThanTheTopicAllowsAreRefused() throws {
        let broker = Broker()
        try broker.create("orders", ["max.message.bytes": "100"])
        let client = Client(broker)
        let answer: ProduceResponse = try client.ask(
            ProduceRequest(batch([String(repeating: "a", count: 100)]), to: "orders"),
            version: 9
        )
        #expect(answer.topics.first?.partitions.first?.errorCode == .messageTooLarge)
    }

    @Test func aProducerThatWantsNoAnswerGetsNone() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        try client.send(ProduceRequest(batch(["a"]), to: "orders", acks: 0), version: 9)
        let correlation = try client.send(APIVersionsRequest(), version: 0)
        let versions: APIVersionsResponse? = try client.answer(version: 0, correlation: correlation)
        #expect(versions != nil)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(try values(fetched) == ["0:a"])
    }

    @Test func appendTimeTakesTheProducersPlace() throws {
        let broker = Broker()
        try broker.create("orders", ["message.timestamp.type": "LogAppendTime"])
        let client = Client(broker)
        let answer: ProduceResponse = try client.ask(
            ProduceRequest(batch(["a"], time: 5), to: "orders"),
            version: 9
        )
        #expect(answer.topics.first?.partitions.first?.logAppendTimeMs == Broker.wallTime)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(try values(fetched) == ["0:a"])
    }

    @Test func deletedRecordsAreGone() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let _: ProduceResponse = try client.ask(
            ProduceRequest(batch(["a", "b", "c"]), to: "orders"),
            version: 9
        )
        let deleted: DeleteRecordsResponse = try client.ask(
            DeleteRecordsRequest(
                topics: [
                    DeleteRecordsRequest.Topic(
                        name: "orders",
                        partitions: [DeleteRecordsRequest.Partition(index: 0, offset: -1)]
                    )
                ],
                timeoutMs: 1_000
            ),
            version: 2
        )
        #expect(deleted.topics.first?.partitions.first?.lowWatermark == 3)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(fetched.topics.first?.partitions.first?.errorCode == .offsetOutOfRange)
    }

    @Test func recordsThatAreTooOldGo() throws {
        let broker = Broker()
        try broker.create("orders", ["retention.ms": "60000"])
        let client = Client(broker)
        let _: ProduceResponse = try client.ask(
            ProduceRequest(batch(["old"], time: Broker.wallTime - 120_000), to: "orders"),
            version: 9
        )
        broker.pass(milliseconds: 11_000)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 1), version: 11)
        #expect(fetched.topics.first?.partitions.first?.logStartOffset == 1)
    }

    @Test func manyPartitionsAreCleanedOverSeveralTicks() throws {
        let broker = Broker()
        // With more shards, each would have few enough to check at once.
        guard broker.node.shards.count == 1 else { return }
        try broker.create("orders", partitions: 600, ["retention.ms": "60000"])
        broker.pass(milliseconds: 2_000)
        let groups = try #require(broker.shard.metadata?.topics[key: "orders"]).partitions.map(
            \.group
        )
        let (client, old) = (Client(broker), batch(["old"], time: Broker.wallTime - 120_000))
        let written = [0, 63, 64, 599]
        for index in written {
            let request = ProduceRequest(old, to: "orders", partition: Int32(index))
            let _: ProduceResponse = try client.ask(request, version: 9)
        }
        var counts: Set<Int> = []
        for _ in 0..<400 where !counts.contains(written.count) {
            broker.pass(milliseconds: 100)
            counts.insert(
                written.count { broker.shard.partition(groups[$0])?.logStartOffset == Offset(1) }
            )
        }
        #expect(counts.contains(written.count) && !counts.isDisjoint(with: 1..<written.count))
    }

    @Test(arguments: [(0, 5), (2_000, 5), (10_000, 25), (200_000, 300)] as [(Int, UInt64)])
    func manyPartitionsAreLookedAtLessOften(count: Int, seconds: UInt64) {
        let minimum = KafkaFrontSettings().retentionCheckNanoseconds
        let interval = RetentionScheduler.interval(partitionCount: count, minimum: minimum)
        #expect(interval == seconds * 1_000_000_000)
    }

    @Test func recordsThatAreTooManyGo() throws {
        let broker = Broker()
        try broker.create("orders", ["retention.bytes": "1000000", "max.message.bytes": "2000000"])
        let client = Client(broker)
        for _ in 0..<4 {
            let _: ProduceResponse = try client.ask(
                ProduceRequest(batch([String(repeating: "a", count: 900_000)]), to: "orders"),
                version: 9
            )
        }
        broker.pass(milliseconds: 11_000)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 4), version: 11)
        let start = try #require(fetched.topics.first?.partitions.first?.logStartOffset)
        #expect(start > 0 && start < 4)
    }

    @Test func whileOthersDoNotReadAFetchFindsNothing() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let _: ProduceResponse = try client.ask(
            ProduceRequest(batch(["a"]), to: "orders"),
            version: 9
        )
        let budget = KafkaFrontSettings().responseBytesMax
        broker.front.context.buffers.addResponseBytes(budget, for: .soleTenant)
        try client.send(fetch("orders", from: 0, wait: 500), version: 11)
        broker.pass(milliseconds: 600)
        let empty: FetchResponse = try #require(try client.answer(version: 11))
        #expect(try values(empty).isEmpty)
        broker.front.context.buffers.addResponseBytes(-budget, for: .soleTenant)
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(try values(fetched) == ["0:a"])
    }

    @Test func aLargeAnswerCountsUntilItIsTaken() throws {
        let broker = Broker()
        try broker.create("orders")
        let client = Client(broker)
        let value = String(repeating: "a", count: 100_000)
        let _: ProduceResponse = try client.ask(
            ProduceRequest(batch([value]), to: "orders"),
            version: 9
        )
        let fetched: FetchResponse = try client.ask(fetch("orders", from: 0), version: 11)
        #expect(try values(fetched) == ["0:" + value])
        #expect(broker.responseBytes == 0)
    }
}
