import MartletBytes
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

/// What an idempotent producer sends before the partition knows it.
@Suite struct FirstBatchTests {
    private let cluster = BrokerCluster()
    private let client: Client

    init() throws {
        try cluster.prepareOrders(replicas: 3)
        let group = try cluster.group(ofPartition: 0)
        client = Client(try #require(cluster.leader(of: group)))
    }

    /// Batches of one record each, all under way before the first is answered.
    private func send(_ sequences: Int32...) throws -> [KafkaErrorCode] {
        for sequence in sequences {
            var builder = BatchBuilder(
                producerID: ProducerID(7),
                producerEpoch: ProducerEpoch(0),
                baseSequence: sequence
            )
            builder.add(key: nil, value: ByteSlice("\(sequence)"), timestamp: Broker.wallTime)
            try client.send(ProduceRequest(builder.batch, to: "orders"), version: 9)
        }
        cluster.settle()
        return try sequences.map { _ in
            let answer: ProduceResponse? = try client.answer(version: 9)
            return try #require(answer?.topics.first?.partitions.first?.errorCode)
        }
    }

    @Test func batchesBehindTheFirstDoNotWaitForIt() throws {
        #expect(try send(0, 1, 2) == [.none, .none, .none])
    }

    @Test func noBatchOvertakesTheFirst() throws {
        #expect(try send(1, 2) == [.notEnoughReplicas, .notEnoughReplicas])
        #expect(try send(0, 1, 2) == [.none, .none, .none])
        #expect(try cluster.read(0).values == ["0", "1", "2"])
    }

    @Test func aForgottenProducerGoesOnWithItsEarliestBatch() throws {
        #expect(
            try send(41, 40, 41) == [.notEnoughReplicas, .notEnoughReplicas, .notEnoughReplicas]
        )
        #expect(try send(40, 41) == [.none, .none])
        #expect(try cluster.read(0).values == ["40", "41"])
    }
}
