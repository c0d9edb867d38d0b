import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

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

    @Test func aBatchHeldAcrossARestoreStartsNoSequence() throws {
        let ids = ["a", "b", "c", "d", "e", "f", "g", "h"] as [ByteSlice]
        let leader = try #require(cluster.leader(of: cluster.group(ofPartition: 0)))
        let control = try #require(cluster.leader(of: .control))
        let coordinators = try ids.map {
            try #require(cluster.leader(of: cluster.group(coordinating: $0)))
        }
        let place = try #require(coordinators.firstIndex { $0 !== leader && $0 !== control })
        var producer = Transactor(ids[place], .new)
        producer.become(try cluster.ask(coordinators[place], producer.initProducer, version: 4))
        cluster.clog(from: coordinators[place], to: leader)
        try client.send(producer.produce("held", to: "orders"), version: 12)
        cluster.settle()

        let deletion = TrashItem.Deletion(.topic, "orders", at: 0, until: .max)
        control.shard.propose(.trashChanged(.deleted(deletion)))
        cluster.pass(milliseconds: 100)
        let item = try #require(leader.shard.metadata?.trash.items.first)
        control.shard.propose(.trashChanged(.restored(item.id, name: "orders", existingName: nil)))
        cluster.pass(milliseconds: 100)

        // The producer has started again, and its new first batch was rejected during the deletion.
        for _ in 0..<2 {
            producer.sequences["orders 0"] = 1
            try client.send(producer.produce("second", to: "orders"), version: 12)
            cluster.settle()
        }
        cluster.unclog()
        cluster.pass(milliseconds: 100)
        for _ in 0..<3 {
            let answer: ProduceResponse? = try client.answer(version: 12)
            let code = try #require(answer?.topics.first?.partitions.first?.errorCode)
            #expect(code.isRetriable, "\(code)")
        }
        #expect(try cluster.read(0).highWatermark == 0)
    }
}
