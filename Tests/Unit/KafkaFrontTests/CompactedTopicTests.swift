import MartletCompression
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// A topic that keeps the last record of each key, as a client sees it.
@Suite struct CompactedTopicTests {
    private let broker: Broker
    private let client: Client

    init() throws {
        broker = Broker(disk: try BrokerDisk())
        try broker.create(
            "latest",
            [
                "cleanup.policy": "compact", "segment.bytes": "14",
                "min.cleanable.dirty.ratio": "0.1",
            ]
        )
        client = Client(broker)
    }

    private func batch(
        _ keys: [ByteSlice?],
        _ codec: CompressionCodec,
        acks: Int16 = -1
    ) throws -> ProduceRequest {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        for key in keys { builder.add(key: key, value: "value", timestamp: Broker.wallTime) }
        let payload = try #require(codec.compressed(builder.records))
        return ProduceRequest(builder.batch(holding: payload), to: "latest", acks: acks)
    }

    private func produce(_ keys: [ByteSlice?], codec: CompressionCodec) throws -> KafkaErrorCode {
        let answer: ProduceResponse = try client.askWorkers(batch(keys, codec), version: 9)
        return try #require(answer.topics.first?.partitions.first?.errorCode)
    }

    /// Offsets of all records from the beginning on.
    private func offsets() throws -> [Int64] {
        var found: [Int64] = []
        while true {
            let next = (found.last ?? -1) + 1
            let partition = FetchRequest.Partition(
                index: 0,
                fetchOffset: next,
                partitionMaxBytes: 100_000
            )
            let request = FetchRequest(
                maxWaitMs: 0,
                minBytes: 1,
                topics: [FetchRequest.Topic(name: "latest", partitions: [partition])]
            )
            let response: FetchResponse = try client.ask(request, version: 11)
            var rest = try #require(response.topics.first?.partitions.first?.records).joined
            guard !rest.isEmpty else { return found }
            while let count = RecordBatch.byteCount(atStartOf: rest) {
                let batch = try RecordBatch(rest[0..<count])
                var records = batch.records(in: try batch.decompressedPayload())
                while let record = try records.next() { found.append(record.offset.number) }
                rest = rest[count..<rest.count]
            }
        }
    }

    @Test(arguments: CompressionCodec.allCases)
    func eachRecordMustHaveAKey(_ codec: CompressionCodec) throws {
        #expect(try produce(["a", "b"], codec: codec) == .none)
        #expect(try produce(["a", nil], codec: codec) == .invalidRecord)
    }

    /// There is no other way to say it.
    @Test func aBadBatchWhoseProducerWantsNoAnswerEndsTheConnection() throws {
        try client.send(batch(["a"], .gzip, acks: 0), version: 9)
        client.runWorkers()
        #expect(client.isOpen)
        try client.send(batch([nil], .gzip, acks: 0), version: 9)
        #expect(client.isOpen)
        client.runWorkers()
        #expect(!client.isOpen)
    }

    @Test func batchesKeepTheirOrderWhileOneIsLookedInto() throws {
        try client.send(batch(["a", "b"], .lz4), version: 9)
        try client.send(batch(["c"], .none), version: 9)
        try client.send(batch([nil], .gzip), version: 9)
        #expect(try client.answer(version: 9) as ProduceResponse? == nil)
        for _ in 0..<3 { client.runWorkers() }
        let answers = try (0..<3).map { _ in
            let answer: ProduceResponse = try #require(try client.answer(version: 9))
            return try #require(answer.topics.first?.partitions.first)
        }
        #expect(answers.map(\.baseOffset) == [0, 2, -1])
        #expect(answers.map(\.errorCode) == [.none, .none, .invalidRecord])
    }

    @Test func onlyTheLastRecordOfEachKeyStays() throws {
        for round in 0..<50 {
            let codec = CompressionCodec.allCases[round % 5]
            #expect(try produce(["a", "b", "c"], codec: codec) == .none)
        }
        #expect(try offsets() == Array(0..<150))
        broker.pass(milliseconds: 12_000)
        // All but the very last is compacted, which has a later record of its key.
        #expect(try offsets() == [147, 148, 149])
        #expect(try produce(["a"], codec: .none) == .none)
        broker.pass(milliseconds: 12_000)
        #expect(try offsets().suffix(3) == [148, 149, 150])
    }
}
