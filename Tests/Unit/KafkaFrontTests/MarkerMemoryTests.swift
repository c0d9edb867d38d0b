import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// A marker adds its producer to a partition, even one that has no batch of it.
@Suite(.shards(1, 3)) struct MarkerMemoryTests {
    /// Room for four producers, beyond the eight that each partition may have.
    private static let limitBytes = 1_024

    private func usedBytes(_ broker: Broker) -> Int {
        broker.shard.partitions.resources.stateMemory.usedBytes
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func transactionsWaitForRoomAndAlwaysEnd(age: Transactor.Age) throws {
        let broker = Broker(partitionStateBytes: Self.limitBytes)
        broker.shard.propose(.coordinatorsFounded)
        try broker.create("orders")
        let client = Client(broker)
        var producers = (0..<16).map { Transactor(ByteSlice("t\($0)"), age) }
        var codes: [KafkaErrorCode?] = []
        for index in producers.indices {
            try producers[index].begin(client)
            if age == .new {
                codes.append(try producers[index].write("v", client))
            } else {
                let request = producers[index].add("orders")
                let response: AddPartitionsToTxnResponse = try client.ask(request, version: 3)
                codes.append(response.errorCodes.first ?? KafkaErrorCode.none)
            }
        }
        let error: KafkaErrorCode = age == .old ? .coordinatorLoadInProgress : .kafkaStorageError
        #expect(codes == (0..<16).map { $0 < 12 ? KafkaErrorCode.none : error })
        for index in producers.indices {
            let code = try producers[index].end(false, client)
            #expect(code == .none || index >= 12)
        }
        broker.pass(milliseconds: 200)
        let group = try #require(broker.shard.metadata?.lastGroup)
        #expect(broker.owner(of: group).partition(group)?.activeProducers.count == 12)
        #expect(usedBytes(broker) == Self.limitBytes)
        #expect(try producers[0].write("again", client) == .none)
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func rejectedProducersKeepNoReservation(age: Transactor.Age) throws {
        let broker = Broker(partitionStateBytes: Self.limitBytes)
        broker.shard.propose(.coordinatorsFounded)
        try broker.create("orders")
        let client = Client(broker)
        for number in 0..<16 {
            var producer = Transactor(ByteSlice("t\(number)"), age)
            var successor = producer
            try producer.begin(client)
            try successor.begin(client)
            if age == .new {
                #expect(try producer.write("v", client) != .none)
            } else {
                let response: AddPartitionsToTxnResponse =
                    try client.ask(producer.add("orders"), version: 3)
                #expect(response.errorCodes == [.producerFenced])
            }
        }
        broker.pass(milliseconds: 200)
        #expect(usedBytes(broker) == 0)
    }

    @Test func aCoordinatorWithoutAReplicaAsksTheLeader() throws {
        let cluster = BrokerCluster(partitionStateBytes: Self.limitBytes)
        try cluster.prepareOrders(replicas: 1)
        let leader = try #require(cluster.leader(of: cluster.group(ofPartition: 0)))
        var addedCount = 0
        for number in 0..<16 {
            let producer = try cluster.beginTransactor("t\(number)")
            guard try cluster.add([0], for: producer).isEmpty else { continue }
            let broker = try cluster.coordinator(of: producer)
            addedCount += 1
            let _: EndTxnResponse = try cluster.ask(broker, producer.end(false), version: 3)
        }
        cluster.pass(milliseconds: 200)
        #expect(addedCount == 12 && usedBytes(leader) == Self.limitBytes)
    }

    @Test func aLocalShortageLeavesAnEarlierReservationAtALeader() throws {
        let (cluster, producer, local, remote) = try prepareSpreadPartitions()
        #expect(try cluster.add([remote], for: producer) == [])
        #expect(try cluster.fill(local) == 12)
        #expect(
            try cluster.add([local, remote], for: producer).first == .coordinatorLoadInProgress
        )
        #expect(try cluster.fill(remote) == 11)
    }

    @Test func aShortageAtALeaderFreesTheLocalReservation() throws {
        let (cluster, producer, local, remote) = try prepareSpreadPartitions()
        #expect(try cluster.fill(remote) == 12)
        #expect(
            try cluster.add([local, remote], for: producer).first == .coordinatorLoadInProgress
        )
        #expect(try cluster.fill(local) == 12)
    }

    @Test func aPartitionWhoseLeaderIsSilentDoesNotJoin() throws {
        let (cluster, producer, _, remote) = try prepareSpreadPartitions()
        let leader = try #require(cluster.leader(of: cluster.group(ofPartition: Int(remote))))
        cluster.isolate(leader.shard.node)
        #expect(try cluster.add([remote], for: producer) == [.coordinatorLoadInProgress])
        cluster.rejoin(leader.shard.node)
        cluster.pass(milliseconds: 5_000)
        #expect(try cluster.add([remote], for: producer) == [])
    }

    /// Only `local` is on the node that coordinates the producer.
    private func prepareSpreadPartitions() throws -> (
        BrokerCluster, Transactor, local: Int32, remote: Int32
    ) {
        let cluster = BrokerCluster(partitionStateBytes: Self.limitBytes)
        try cluster.prepareOrders(replicas: 1)
        let producer = try cluster.beginTransactor("x")
        let coordinator = try cluster.coordinator(of: producer)
        let isLocal = try (0..<3).map {
            try cluster.leader(of: cluster.group(ofPartition: $0)) === coordinator
        }
        let local = try #require(isLocal.firstIndex(of: true))
        let remote = try #require(isLocal.firstIndex(of: false))
        return (cluster, producer, Int32(local), Int32(remote))
    }

    @Test func anAdminsMarkersAddNoProducersBeyondTheBudget() throws {
        let broker = Broker(partitionStateBytes: Self.limitBytes)
        try broker.create("orders")
        let client = Client(broker)
        for producer in 0..<16 as Range<Int64> {
            let topic = WriteTxnMarkersRequest.Topic(name: "orders", partitions: [0])
            let request = WriteTxnMarkersRequest(markers: [
                .init(producerID: producer, topics: [topic])
            ])
            let response: WriteTxnMarkersResponse = try client.ask(request, version: 1)
            #expect(response.errorCodes == (producer < 12 ? [] : [.kafkaStorageError]))
        }
        #expect(usedBytes(broker) == Self.limitBytes)
    }
}

extension BrokerCluster {
    fileprivate func coordinator(of producer: Transactor) throws -> Broker {
        try #require(leader(of: group(coordinating: producer.id)))
    }

    fileprivate func beginTransactor(_ id: String) throws -> Transactor {
        var producer = Transactor(ByteSlice(id), .old)
        producer.become(try ask(coordinator(of: producer), producer.initProducer, version: 4))
        return producer
    }

    fileprivate func add(_ partitions: [Int32], for producer: Transactor) throws -> [KafkaErrorCode]
    {
        let request = producer.add("orders", partitions)
        let response: AddPartitionsToTxnResponse =
            try ask(coordinator(of: producer), request, version: 3)
        return response.errorCodes
    }

    /// Adds the partition to new transactions, and returns for how many it had room.
    fileprivate func fill(_ partition: Int32) throws -> Int {
        try (0..<14).count {
            try add([partition], for: beginTransactor("t\(partition)-\($0)")).isEmpty
        }
    }
}
