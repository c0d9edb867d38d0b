import MartletCompression
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Records that are looked for by their times in compressed batches, which workers do.
@Suite struct OffsetSearchTests {
    private static let start = Broker.wallTime - 1_000

    /// Batches of ten records, a millisecond apart; what is in them does not compress.
    private static func fill(_ broker: Broker, batches: Int64) throws {
        try broker.create("orders")
        let client = Client(broker)
        var random = SplitMix(state: 1)
        for batch in 0..<batches {
            var builder = BatchBuilder(attributes: BatchAttributes(codec: .lz4))
            for record in 0..<10 as Range<Int64> {
                let value = ByteSlice(
                    (0..<100).map { _ in UInt8(truncatingIfNeeded: random.next()) }
                )
                builder.add(key: nil, value: value, timestamp: start + 10 * batch + record)
            }
            let records = try #require(CompressionCodec.lz4.compressed(builder.records))
            let answer: ProduceResponse = try client.askWorkers(
                ProduceRequest(builder.batch(holding: records), to: "orders"),
                version: 9
            )
            try #require(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
            if batch % 10 == 0 { broker.pass(milliseconds: 50) }
        }
    }

    private static func request(_ timestamps: Int64...) -> ListOffsetsRequest {
        let partitions = timestamps.map { ListOffsetsRequest.Partition(index: 0, timestamp: $0) }
        return ListOffsetsRequest(
            replicaID: -1,
            topics: [ListOffsetsRequest.Topic(name: "orders", partitions: partitions)]
        )
    }

    private static func offset(_ timestamp: Int64, _ broker: Broker) throws -> Int64? {
        let response: ListOffsetsResponse = try Client(broker).askWorkers(
            request(timestamp),
            version: 7
        )
        #expect(response.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
        return response.topics.first?.partitions.first?.offset
    }

    @Test func theLoopDoesNotDecompress() throws {
        let broker = Broker()
        try Self.fill(broker, batches: 2)
        let client = Client(broker)
        try client.send(Self.request(Self.start + 13), version: 7)
        #expect(try client.answer(version: 7) as ListOffsetsResponse? == nil)
        client.runWorkers()
        let response: ListOffsetsResponse = try #require(try client.answer(version: 7))
        #expect(response.topics.first?.partitions.first?.offset == 13)
        #expect(response.topics.first?.partitions.first?.timestamp == Self.start + 13)
    }

    @Test(
        arguments: [(0, 0), (7, 7), (1_994, 1_994), (1_999, 1_999), (2_000, -1)] as [(Int64, Int64)]
    )
    func recordsAreFoundOnDiskAndInMemory(time: Int64, offset: Int64) throws {
        let broker = Broker(recordMemoryBytes: 64 << 10, disk: try BrokerDisk())
        try Self.fill(broker, batches: 200)
        #expect(broker.shard.recordBytes <= 64 << 10)
        #expect(try Self.offset(Self.start + time, broker) == offset)
        #expect(try Self.offset(-3, broker) == 1_999)
    }

    @Test func whereNoWorkerIsFreeTheClientTriesAgain() throws {
        let broker = Broker()
        try Self.fill(broker, batches: 1)
        broker.workers.limit(to: 0)
        let response: ListOffsetsResponse = try Client(broker).ask(
            Self.request(Self.start + 3),
            version: 7
        )
        #expect(response.topics.first?.partitions.first?.errorCode == .kafkaStorageError)
    }

    /// Of a log without records; none is copied to other storage, which −5 and −6 ask about.
    @Test(
        arguments: [(-3, 7, -1), (-4, 8, 0), (-5, 9, -1), (-6, 11, -1)] as [(Int64, Int16, Int64)]
    )
    func aTimestampStandsForSomethingFromAVersionOn(
        timestamp: Int64,
        version: Int16,
        offset: Int64
    ) throws {
        let broker = Broker()
        try broker.create("orders")
        func answer(_ version: Int16) throws -> ListOffsetsResponse.Partition {
            let response: ListOffsetsResponse = try Client(broker).ask(
                Self.request(timestamp),
                version: version
            )
            return try #require(response.topics.first?.partitions.first)
        }
        let found = try answer(version)
        #expect((found.errorCode, found.offset) == (.none, offset))
        #expect(try answer(version - 1).errorCode == .unsupportedVersion)
    }

    @Test func aPartitionIsLookedThroughOnceARequest() throws {
        let broker = Broker()
        try broker.create("orders")
        let response: ListOffsetsResponse = try Client(broker).ask(Self.request(-1, -1), version: 7)
        #expect(
            response.topics.first?.partitions.map(\.errorCode) == [
                .invalidRequest, .invalidRequest,
            ]
        )
    }
}

/// Numbers that are the same in every run.
private struct SplitMix {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        let mixed = (state ^ (state >> 30)) &* 0xbf58_476d_1ce4_e5b9
        return mixed ^ (mixed >> 27)
    }
}
