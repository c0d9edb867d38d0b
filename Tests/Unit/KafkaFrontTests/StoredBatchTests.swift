import MartletCompression
import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Retention and time lookup over batches that bypass validation, as those of older nodes did.
@Suite struct StoredBatchTests {
    private static let recent = Broker.wallTime - 10_000

    private struct Topic {
        let broker: Broker
        let group: GroupID

        init(onDisk: Bool, _ settings: [String: String]) throws {
            broker = Broker(recordMemoryBytes: onDisk ? 16 << 10 : 1 << 30, disk: try BrokerDisk())
            try broker.create("t", settings)
            group = try #require(broker.front.context.metadata.topics["t"]?.group(of: 0)?.group)
        }

        var logStart: Int64? { broker.owner(of: group).partition(group)?.logStartOffset.number }

        /// Stores two records, at `time` and 5 ms later, in a batch of about 10 kB.
        func store(at time: Int64, isUnset: Bool = false, isTruncated: Bool = false) throws {
            var builder = BatchBuilder(attributes: BatchAttributes(codec: .snappy))
            let value = ByteSlice([UInt8](repeating: 1, count: 100_000))
            for delta in [0, 5] as [Int64] {
                builder.add(key: "k", value: value, timestamp: time + delta)
            }
            let payload = try #require(CompressionCodec.snappy.compressed(builder.records))
            let batch = try RecordBatch(
                builder.batch(holding: isTruncated ? payload[0..<99] : payload)
            )
            .withMaxTimestamp(isUnset ? -1 : time + 5, type: .createTime)
            broker.owner(of: group).propose(
                .append,
                body: batch.bytes,
                to: group,
                for: .ofStreams(0, request: 0)
            )
            broker.pass(milliseconds: 100)
        }

        func offset(at timestamp: Int64) throws -> Int64? {
            let partition = ListOffsetsRequest.Partition(index: 0, timestamp: timestamp)
            let request = ListOffsetsRequest(
                replicaID: -1,
                topics: [ListOffsetsRequest.Topic(name: "t", partitions: [partition])]
            )
            let response: ListOffsetsResponse = try Client(broker).askWorkers(request, version: 7)
            return response.topics.first?.partitions.first?.offset
        }
    }

    @Test(arguments: [false, true], [false, true])
    func unsetTimestampsAreKeptAndFound(onDisk: Bool, afterExpiredBatch: Bool) throws {
        let topic = try Topic(onDisk: onDisk, ["retention.ms": "60000"])
        try topic.store(
            at: Self.recent - (afterExpiredBatch ? 100_000 : 0),
            isUnset: !afterExpiredBatch
        )
        for number in 1..<20 as Range<Int64> {
            try topic.store(at: Self.recent + number * 10, isUnset: true, isTruncated: number == 3)
        }
        topic.broker.pass(milliseconds: 11_000)
        #expect(topic.logStart == 0)
        #expect(
            topic.broker.owner(of: topic.group).partition(topic.group)?.isCold(.maxTimestamp)
                == onDisk
        )
        for number in [1, 4, 12, 19] as [Int64] {
            #expect(try topic.offset(at: Self.recent + number * 10 + 1) == number * 2 + 1)
        }
        #expect(try topic.offset(at: Self.recent + 196) == -1)
        #expect(try topic.offset(at: -3) == 39)
    }

    @Test(arguments: [false, true])
    func segmentTimeBoundsRetention(onDisk: Bool) throws {
        let topic = try Topic(onDisk: onDisk, ["retention.ms": "5000", "segment.ms": "2000"])
        for second in 0..<10 as Range<Int64> { try topic.store(at: Self.recent + second * 1_000) }
        topic.broker.pass(milliseconds: 11_000)
        #expect(topic.logStart == 8)
    }

    @Test(arguments: [false, true])
    func segmentSizeBoundsRetention(onDisk: Bool) throws {
        let topic = try Topic(
            onDisk: onDisk,
            ["retention.bytes": "25000", "segment.bytes": "25000"]
        )
        for _ in 0..<10 { try topic.store(at: Self.recent) }
        topic.broker.pass(milliseconds: 11_000)
        #expect(topic.logStart == 12)
    }

    @Test func anIdlePartitionDeletesExpiredFiles() throws {
        let topic = try Topic(onDisk: true, ["retention.ms": "1000"])
        for _ in 0..<5 { try topic.store(at: Self.recent) }
        #expect(topic.broker.owner(of: topic.group).recordBytes(of: topic.group) > 40_000)
        topic.broker.pass(milliseconds: 11_000)
        #expect(topic.broker.owner(of: topic.group).recordBytes(of: topic.group) == 0)
    }

    @Test func compactionPassesAnUndecodableBatch() throws {
        let topic = try Topic(onDisk: true, ["cleanup.policy": "compact", "segment.ms": "100"])
        for number in 0..<5 as Range<Int64> {
            try topic.store(at: Self.recent + number * 10, isTruncated: number == 2)
        }
        topic.broker.pass(milliseconds: 11_000)
        #expect(try topic.offset(at: 0) == 4)
        #expect(try topic.offset(at: Self.recent + 26) == 9)
    }
}
