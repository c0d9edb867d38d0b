import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// The parts of a transaction are led by different nodes, some of which fail.
@Suite struct DistributedTransactionTests {
    private let cluster = BrokerCluster()

    private func leader(_ partition: Int) throws -> Broker {
        try #require(cluster.leader(of: cluster.group(ofPartition: partition)))
    }

    private func coordinator(_ id: ByteSlice) throws -> Broker {
        try #require(cluster.leader(of: cluster.group(coordinating: id)))
    }

    private func begin(_ producer: inout Transactor) throws {
        let answer: InitProducerIDResponse = try cluster.ask(
            try coordinator(producer.id),
            producer.initProducer,
            version: 4
        )
        try #require(answer.errorCode == .none)
        producer.become(answer)
    }

    private func write(_ producer: inout Transactor, _ value: String, _ partition: Int) throws {
        if producer.age == .old {
            let added: AddPartitionsToTxnResponse = try cluster.ask(
                try coordinator(producer.id),
                producer.add("orders", [Int32(partition)]),
                version: 3
            )
            #expect(added.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
        }
        let answer: ProduceResponse = try cluster.ask(
            try leader(partition),
            producer.produce(value, to: "orders", partition: Int32(partition)),
            version: producer.produceVersion
        )
        #expect(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
    }

    private func end(_ producer: inout Transactor, _ isCommitted: Bool) throws {
        let answer: EndTxnResponse = try cluster.ask(
            try coordinator(producer.id),
            producer.end(isCommitted),
            version: producer.endVersion
        )
        #expect(answer.errorCode == .none)
        producer.goOn(answer)
    }

    @Test func aTransactionIsDescribedByItsCoordinatorAlone() throws {
        try cluster.prepareOrders(replicas: 1)
        var producer = Transactor("x", .new)
        try begin(&producer)
        try write(&producer, "open", 0)
        for broker in try (0..<3).map(leader) {
            let answer: DescribeTransactionsResponse = try cluster.ask(
                broker,
                DescribeTransactionsRequest(transactionalIDs: ["x"]),
                version: 0
            )
            let found = try #require(answer.transactions.first)
            let isCoordinator = try broker === coordinator("x")
            #expect(found.errorCode == (isCoordinator ? .none : .notCoordinator))
            #expect((found.transactionState == "Ongoing") == isCoordinator)
        }
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func aTransactionIsOverOnAllNodes(age: Transactor.Age) throws {
        try cluster.prepareOrders(replicas: 1)
        #expect(Set(try (0..<3).map { try leader($0).shard.node }).count == 3)
        var producer = Transactor("x", age)
        try begin(&producer)
        for round in 0..<3 {
            for partition in 0..<3 { try write(&producer, "\(round)", partition) }
            try end(&producer, round != 1)
        }
        cluster.pass(milliseconds: 500)
        for partition in 0..<3 {
            let found = try cluster.read(partition)
            #expect(found.values == ["0", "1", "2"])
            #expect(found.aborted == [2])
            #expect(found.lastStableOffset == 6)
        }
    }

    /// A marker goes to the next leader until it is in the partition's log.
    @Test func aPartitionHearsOfTheEndOnceItHasALeaderAgain() throws {
        try cluster.prepareOrders(replicas: 3)
        var producer = Transactor()
        try begin(&producer)
        for partition in 0..<3 { try write(&producer, "a", partition) }
        let coordinator = try coordinator("x")
        let lost = try #require(
            try (0..<3).map { try leader($0) }.first { $0 !== coordinator }
        )
        cluster.isolate(lost.shard.node)
        try end(&producer, true)
        cluster.pass(milliseconds: 8_000)
        for partition in 0..<3 { #expect(try cluster.read(partition).lastStableOffset == 2) }
    }

    /// Whoever coordinates next goes on with what was decided.
    @Test func aDecisionOutlivesItsCoordinator() throws {
        try cluster.prepareOrders(replicas: 3)
        var producer = Transactor()
        try begin(&producer)
        for partition in 0..<3 { try write(&producer, "a", partition) }
        let first = try coordinator("x")
        cluster.isolate(first.shard.node)
        cluster.pass(milliseconds: 8_000)
        #expect(try coordinator("x") !== first)
        try end(&producer, true)
        cluster.pass(milliseconds: 500)
        for partition in 0..<3 { #expect(try cluster.read(partition).values == ["a"]) }
        cluster.rejoin(first.shard.node)
        cluster.pass(milliseconds: 3_000)
        try write(&producer, "b", 0)
        try end(&producer, true)
        cluster.pass(milliseconds: 500)
        #expect(try cluster.read(0).values == ["a", "b"])
    }

    /// Its questions of the first term time out in the second, where they count for nothing.
    @Test func aCoordinatorThatIsElectedAgainGoesOnTelling() throws {
        try cluster.prepareOrders(replicas: 1)
        let group = try cluster.group(coordinating: "x")
        let first = try coordinator("x")
        let elsewhere = try (0..<3).filter { try leader($0) !== first }
        let (silent, second) = (try leader(elsewhere[0]), try leader(elsewhere[1]))
        var producer = Transactor()
        try begin(&producer)
        try write(&producer, "a", elsewhere[0])
        cluster.isolate(silent.shard.node)
        try end(&producer, true)
        cluster.appoint(second, in: group)
        cluster.appoint(first, in: group)
        cluster.pass(milliseconds: 5_000)
        cluster.rejoin(silent.shard.node)
        cluster.pass(milliseconds: 5_000)
        #expect(try coordinator("x") === first)
        #expect(try cluster.read(elsewhere[0]).values == ["a"])
    }

    /// To it the end of a transaction that it has not heard of looks like the last one's, repeated.
    @Test func aReplacedCoordinatorAcknowledgesNoCommit() throws {
        try cluster.prepareOrders(replicas: 1)
        let first = try coordinator("x")
        let elsewhere = try (0..<3).filter { try leader($0) !== first }
        var producer = Transactor("x", .old)
        try begin(&producer)
        try write(&producer, "a", elsewhere[0])
        try end(&producer, true)
        for other in cluster.brokers { cluster.clog(from: other, to: first) }
        cluster.appoint(try leader(elsewhere[0]), in: try cluster.group(coordinating: "x"))
        cluster.isolate(first.shard.node)
        try write(&producer, "b", elsewhere[0])
        let answer: EndTxnResponse = try cluster.ask(first, producer.end(true), version: 3)
        #expect(answer.errorCode == .notCoordinator)
    }

    /// A former coordinator's word that the transaction is open comes after the next one's marker.
    @Test func aLateVerificationOpensNoTransaction() throws {
        try cluster.prepareOrders(replicas: 1)
        let group = try cluster.group(coordinating: "x")
        let (holder, first, second) = (try leader(0), try leader(1), try leader(2))
        cluster.appoint(first, in: group)
        var producer = Transactor("x", .old)
        try begin(&producer)
        let _: AddPartitionsToTxnResponse = try cluster.ask(
            first,
            producer.add("orders"),
            version: 3
        )
        let (batch, client) = (producer.produce("a", to: "orders"), Client(holder))
        cluster.clog(from: first, to: holder)
        try client.send(batch, version: producer.produceVersion)
        cluster.settle()
        cluster.appoint(second, in: group)
        cluster.pass(milliseconds: 50)
        try end(&producer, false)
        try client.send(batch, version: producer.produceVersion)
        cluster.unclog()
        cluster.pass(milliseconds: 500)
        let found = try cluster.read(0)
        #expect(found.lastStableOffset == 1)
        #expect(found.highWatermark == 1)
    }
}
