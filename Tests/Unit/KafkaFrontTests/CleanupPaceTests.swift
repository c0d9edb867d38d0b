import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

extension Broker {
    func partition(of topic: String) throws -> Partition {
        let group = shard.metadata?.topic(named: topic)?.partitions[0].group
        return try #require(group.flatMap { owner(of: $0).partition($0) })
    }
}

/// Cleanup is no more eager than Kafka's, unless a topic has short limits.
@Suite struct CleanupPaceTests {
    /// Writes a batch of about 1,000 bytes for each age in days; nil has no timestamp.
    private func write(_ ages: [Int64?], to topic: String, on broker: Broker) throws {
        for age in ages {
            var builder = BatchBuilder()
            let time = age.map { Broker.wallTime - $0 * 86_400_000 } ?? -1
            builder.add(
                key: "k",
                value: ByteSlice(String(repeating: "v", count: 930)),
                timestamp: time
            )
            let _: ProduceResponse = try Client(broker).ask(
                ProduceRequest(builder.batch, to: ByteSlice(topic)),
                version: 9
            )
        }
    }

    @Test func onlyClosedSegmentsAreCompacted() throws {
        let cases: [(settings: [String: String], ages: [Int64?], end: Int64)] = [
            ([:], [0, 0, 0], 0), ([:], [30, 30, 29], 0), ([:], [nil, nil, 0], 0),
            ([:], [8, 8, 0, 0], 2),
            (["min.cleanable.dirty.ratio": "0"], [0, 0], 0),
            (["segment.bytes": "2500"], [0, 0, 0, 0, 0], 4),
            (["segment.ms": "600000"], [0, 0], 0), (["segment.ms": "100"], [0, 0], 2),
            (["segment.ms": "100"], [nil, nil], 2), (["max.compaction.lag.ms": "1000"], [0, 0], 2),
            (["max.compaction.lag.ms": "864000000"], [11, 11], 2),
        ]
        let broker = Broker(disk: try BrokerDisk())
        try broker.configure(["log.cleanup.policy": "compact", "log.cleaner.enable": "false"])
        for (number, row) in cases.enumerated() {
            try broker.create("t\(number)", row.settings)
            try write(row.ages, to: "t\(number)", on: broker)
        }
        for isEnabled in [false, true] {
            try broker.configure(["log.cleaner.enable": "\(isEnabled)"])
            broker.node.clock.milliseconds += 21_000
            broker.pass(milliseconds: 21_000)
            let ends = try cases.indices.map {
                try broker.partition(of: "t\($0)").compaction.end.number
            }
            #expect(ends == cases.map { isEnabled ? $0.end : 0 })
        }
    }

    @Test func expiredRecordsStayForOneCheckInterval() throws {
        let broker = Broker()
        try broker.create("replay")
        for (seconds, start): (Int, Int64) in [(295, 0), (20, 1)] {
            try write([30], to: "replay", on: broker)
            broker.pass(milliseconds: seconds * 1_000)
            #expect(try broker.partition(of: "replay").logStartOffset.number == start)
        }
    }
}
