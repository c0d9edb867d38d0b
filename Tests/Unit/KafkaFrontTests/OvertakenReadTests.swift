import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

@Suite struct OvertakenReadTests {
    @Test func aCompactionDoesNotRevealAbortedRecordsToAQueue() throws {
        let broker = Broker(recordMemoryBytes: 64 << 10, disk: try BrokerDisk())
        broker.shard.propose(.coordinatorsFounded)
        try broker.create("orders", ["segment.bytes": "14"])
        let client = Client(broker)
        var producer = Transactor()
        try producer.begin(client)
        _ = try producer.write("aborted", client)
        try producer.end(false, client)
        for _ in 0..<20 {
            var builder = BatchBuilder()
            let value = ByteSlice([UInt8](repeating: 1, count: 10_000))
            builder.add(key: "key", value: value, timestamp: Broker.wallTime)
            let _: ProduceResponse = try client.ask(
                ProduceRequest(builder.batch, to: "orders"),
                version: 9
            )
            broker.pass(milliseconds: 50)
        }
        let id = try #require(
            broker.shard.metadata?.topic(named: "orders")?.partitions.first?.group
        )

        // For each finished read, its number of aborted transactions; nil if it was discarded.
        var reads: [Int?] = []
        func read() {
            StoredRecords.read(from: .zero, of: id, under: .readCommitted, broker.front.context) {
                reads.append($0?.aborted.count)
            }
            broker.turn()
        }
        read()
        broker.node.storage[0].holdsReads = true
        read()
        let compact = TopicSetting(name: "cleanup.policy", value: "compact")
        broker.shard.propose(.topicConfigured(topic: "orders", settings: [compact], removed: []))
        broker.pass(milliseconds: 12_000)
        #expect(reads == [1])
        broker.node.storage[0].holdsReads = false
        broker.turn()
        read()
        #expect(reads == [1, nil, 0])
    }
}
