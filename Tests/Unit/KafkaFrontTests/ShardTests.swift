import MartletCompression
import MartletController
import MartletCryptography
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Requests whose partitions, connection and coordinator are on different shards.
@Suite(.shards(1, 3)) struct ShardTests {
    private static let partitions = Array(0..<6 as Range<Int32>)

    private func makeBroker(
        _ settings: KafkaFrontSettings = .init(),
        disk: BrokerDisk? = nil
    ) throws -> Broker {
        let broker = Broker(
            settings: settings,
            recordMemoryBytes: disk == nil ? 256 << 20 : 64 << 10,
            disk: disk
        )
        try broker.create("orders", partitions: Int32(Self.partitions.count))
        let groups = try #require(broker.shard.metadata?.topic(named: "orders")).partitions
        let owners = Set(groups.map { broker.shard.owner(of: $0.group) })
        try #require(owners.count >= min(2, broker.fronts.count))
        return broker
    }

    private func batch(bytes: Int = 1_000, codec: CompressionCodec = .none) throws -> ByteSlice {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        let value = ByteSlice([UInt8](repeating: 97, count: bytes))
        builder.add(key: nil, value: value, timestamp: Broker.wallTime)
        return builder.batch(holding: try #require(codec.compressed(builder.records)))
    }

    private func produce(_ batch: ByteSlice, to partitions: [Int32] = partitions) -> ProduceRequest
    {
        let parts = partitions.map {
            ProduceRequest.Partition(index: $0, records: RecordsPayload(batch))
        }
        return ProduceRequest(
            acks: -1,
            timeoutMs: 1_000,
            topics: [.init(name: "orders", partitions: parts)]
        )
    }

    private func fetch(
        _ partitions: [Int32] = partitions,
        wait: Int32 = 0,
        minBytes: Int = 1,
        maxBytes: Int = 1 << 30
    ) -> FetchRequest {
        let parts = partitions.map { FetchRequest.Partition(index: $0, partitionMaxBytes: 1 << 20) }
        return FetchRequest(
            maxWaitMs: wait,
            minBytes: Int32(minBytes),
            maxBytes: Int32(maxBytes),
            topics: [.init(name: "orders", partitions: parts)]
        )
    }

    private func sizes(_ response: FetchResponse?) -> [Int]? {
        response?.topics.flatMap(\.partitions).map { $0.records?.count ?? 0 }
    }

    @Test func resultsKeepTheRequestOrder() throws {
        let broker = try makeBroker()
        let order: [Int32] = [5, 0, 9, 3, 2, 4]
        for shard in broker.fronts.indices {
            let client = Client(broker, on: shard)
            let produced: ProduceResponse = try client.ask(produce(batch(), to: order), version: 9)
            let results = produced.topics.flatMap(\.partitions)
            #expect(results.map(\.index) == order)
            #expect(results.map(\.baseOffset) == order.map { $0 == 9 ? -1 : Int64(shard) })
            let latest = order.map { ListOffsetsRequest.Partition(index: $0, timestamp: -1) }
            let ends: ListOffsetsResponse = try client.ask(
                ListOffsetsRequest(topics: [.init(name: "orders", partitions: latest)]),
                version: 7
            )
            let offsets = ends.topics.flatMap(\.partitions).map(\.offset)
            #expect(offsets == order.map { $0 == 9 ? -1 : Int64(shard + 1) })
            let fetched: FetchResponse = try client.ask(fetch(order), version: 11)
            #expect(fetched.topics.flatMap(\.partitions).map(\.highWatermark) == offsets)
        }
    }

    @Test func pipelinedBatchesKeepTheirOrderBehindValidation() throws {
        let client = Client(try makeBroker())
        for number in 0..<8 {
            try client.send(produce(batch(codec: number % 3 == 0 ? .zstd : .none)), version: 9)
        }
        for _ in 0..<8 { client.runWorkers() }
        for number in 0..<8 as Range<Int64> {
            let response: ProduceResponse = try #require(try client.answer(version: 9))
            #expect(response.topics.flatMap(\.partitions).allSatisfy { $0.baseOffset == number })
        }
    }

    @Test func minBytesCountsAllShards() throws {
        let broker = try makeBroker()
        let (consumer, producer) = (Client(broker), Client(broker))
        let batch = try batch()
        try consumer.send(fetch(wait: 10_000, minBytes: 3 * batch.count), version: 11)
        for partition in 0..<3 as Range<Int32> {
            #expect(try consumer.answer(version: 11) as FetchResponse? == nil)
            let _: ProduceResponse = try producer.ask(produce(batch, to: [partition]), version: 9)
        }
        #expect(
            sizes(try consumer.answer(version: 11)) == [1, 1, 1, 0, 0, 0].map { $0 * batch.count }
        )
        #expect(broker.fronts.allSatisfy { $0.fetches.waitingCount == 0 })
    }

    @Test func minBytesCountsWhatIsAvailableUpToEachPartitionsLimit() throws {
        let broker = try makeBroker()
        let (consumer, producer) = (Client(broker), Client(broker))
        let batch = try batch()
        var request = fetch([0, 1], wait: 10_000, minBytes: 3_000)
        for index in 0..<2 { request.topics[0].partitions[index].partitionMaxBytes = 1_500 }
        try consumer.send(request, version: 11)
        for partition: Int32 in [0, 0, 0, 1, 1] {
            #expect(try consumer.answer(version: 11) as FetchResponse? == nil)
            let _: ProduceResponse = try producer.ask(produce(batch, to: [partition]), version: 9)
        }
        #expect(sizes(try consumer.answer(version: 11)) == [batch.count, batch.count])
    }

    @Test func maxBytesCountsAllShards() throws {
        let client = Client(try makeBroker())
        let batch = try batch()
        for _ in 0..<2 { let _: ProduceResponse = try client.ask(produce(batch), version: 9) }
        let limited: FetchResponse = try client.ask(
            fetch(maxBytes: 3 * batch.count + 9),
            version: 11
        )
        #expect(sizes(limited) == [2, 1, 0, 0, 0, 0].map { $0 * batch.count })
        // Only the first partition of the whole request may exceed the limit.
        let tiny: FetchResponse = try client.ask(fetch(maxBytes: 1), version: 11)
        #expect(sizes(tiny) == [batch.count, 0, 0, 0, 0, 0])
    }

    @Test func onlyWhatFitsIsReadFromDisk() throws {
        let disk = try BrokerDisk()
        let broker = try makeBroker(disk: disk)
        let client = Client(broker)
        let batch = try batch(bytes: 20_000)
        for _ in 0..<8 {
            let _: ProduceResponse = try client.ask(produce(batch), version: 9)
            broker.pass(milliseconds: 200)
        }
        let readCount = disk.readCount
        let response: FetchResponse = try client.ask(fetch(maxBytes: 2 * batch.count), version: 11)
        #expect(sizes(response) == [2 * batch.count, 0, 0, 0, 0, 0])
        #expect(disk.readCount == readCount + 1)
        #expect(broker.responseBytes == 0)
    }

    /// The append lands at every point between the fetch's arrival and the end of its first pass.
    @Test(arguments: 0..<4, [false, true])
    func anAppendDuringAPassWakesTheFetch(steps: Int, usesSession: Bool) throws {
        let broker = try makeBroker()
        let (consumer, producer) = (Client(broker, on: 0), Client(broker))
        var request = fetch(wait: 10_000)
        if usesSession {
            var opening = fetch()
            opening.sessionEpoch = 0
            let opened: FetchResponse = try consumer.ask(opening, version: 11)
            (request.sessionID, request.sessionEpoch) = (opened.sessionID, 1)
        }
        producer.channel.send(producer.encode(produce(try batch(), to: [1]), version: 9))
        for _ in 0..<steps { broker.node.step() }
        try consumer.send(request, version: 11)
        let found = try #require(sizes(try consumer.answer(version: 11)))
        #expect(found.reduce(0, +) > 0)
    }

    @Test func aClosedProducerStillWrites() throws {
        let broker = try makeBroker()
        let producer = Client(broker)
        var request = produce(try batch(bytes: 1))
        request.acks = 0
        let count = MartletKafkaFront.Limits.requestsInFlightMax + 10
        producer.channel.send((0..<count).flatMap { _ in producer.encode(request, version: 9) })
        producer.channel.disconnect()
        broker.pass(milliseconds: 200)
        let fetched: FetchResponse = try Client(broker).ask(fetch(), version: 11)
        #expect(fetched.topics.flatMap(\.partitions).allSatisfy { $0.highWatermark == count })
        #expect(producer.session.caller.client == nil)
    }

    @Test func aChangeIsAnsweredOnceAllShardsHaveIt() throws {
        let broker = Broker()
        let client = Client(broker, on: 0)
        let topic = CreateTopicsRequest.Topic(name: "new", numPartitions: 1, replicationFactor: 1)
        client.channel.send(
            client.encode(CreateTopicsRequest(topics: [topic], timeoutMs: 0), version: 7)
        )
        var isKnown: [Bool] = []
        client.channel.onActivity = { [unowned broker] in
            isKnown = broker.fronts.map { $0.context.metadata.topics["new"] != nil }
        }
        broker.node.settle()
        #expect(isKnown == broker.fronts.map { _ in true })
    }

    @Test func theConnectionLimitIsPerNode() {
        var settings = KafkaFrontSettings()
        settings.connectionsMax = 4
        let broker = Broker(settings: settings)
        let clients = (0..<5).map { _ in Client(broker) }
        #expect(clients.map(\.isOpen) == [true, true, true, true, false])
        let causes = broker.fronts.map(\.context).flatMap {
            $0.quotas.rejectedConnections.recent(at: $0.now)
        }
        #expect(causes.map(\.limit) == [.port])
        clients[0].channel.disconnect()
        #expect(Client(broker).isOpen)
    }
}
