import MartletCompression
import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront
@testable import MartletOperations

@Suite struct ValidationQueueTests {
    private let broker = Broker()

    private func batch(_ codec: CompressionCodec, bytes: Int) throws -> ByteSlice {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        builder.add(
            key: nil,
            value: ByteSlice([UInt8](repeating: 1, count: bytes)),
            timestamp: Broker.wallTime
        )
        return builder.batch(holding: try #require(codec.compressed(builder.records)))
    }

    /// The compressed batches are large enough for jobs to yield before their end.
    @Test func partitionsKeepTheirOrderAcrossJobs() throws {
        try broker.create("t", partitions: 5)
        let client = Client(broker)
        let batches = [try batch(.zstd, bytes: 600_000), try batch(.none, bytes: 1)]
        for number in 0..<40 {
            try client.send(
                ProduceRequest(batches[number % 2], to: "t", partition: Int32(number % 5)),
                version: 9
            )
        }
        for _ in 0..<20 { client.runWorkers() }
        for number in 0..<40 as Range<Int64> {
            let answer: ProduceResponse = try #require(try client.answer(version: 9))
            #expect(answer.topics.first?.partitions.first?.baseOffset == number / 5)
        }
    }

    @Test func aBacklogPausesProducers() throws {
        try broker.create("t", ["compression.type": "zstd", "max.message.bytes": "20000000"])
        let request = ProduceRequest(try batch(.none, bytes: 16 << 20), to: "t")
        let clients = [Client(broker), Client(broker)]
        for client in clients {
            #expect(!broker.front.appender.shouldPauseProducers(of: .soleTenant))
            try client.send(request, version: 9)
        }
        #expect(broker.front.appender.shouldPauseProducers(of: .soleTenant))
        for client in clients { client.runWorkers() }
        #expect(!broker.front.appender.shouldPauseProducers(of: .soleTenant))
    }
}
