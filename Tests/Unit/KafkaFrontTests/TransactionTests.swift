import MartletController
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct TransactionTests {
    private let broker: Broker
    private let client: Client

    init() throws {
        broker = Broker()
        client = Client(broker)
        try broker.create("orders", partitions: 2)
        let _: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["x"]),
            version: 4
        )
        broker.pass(milliseconds: 1_000)
    }

    private func read(_ partition: Int32 = 0, isCommitted: Bool = true) throws -> Reading {
        let response: FetchResponse = try client.ask(
            Reading.request("orders", partition, isCommitted: isCommitted),
            version: 11
        )
        return try Reading(response)
    }

    @Test func coordinatorsOfTransactionsAreFound() throws {
        let found: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["x"]),
            version: 4
        )
        #expect(found.coordinators.map(\.errorCode) == [.none])
        #expect(found.coordinators.map(\.nodeID) == [1])
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func recordsAreReadOnceTheirTransactionIsCommitted(age: Transactor.Age) throws {
        var producer = Transactor("x", age)
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        #expect(try producer.write("b", client) == .none)
        #expect(try read().values == [])
        #expect(try read().lastStableOffset == 0)
        #expect(try read(isCommitted: false).values == ["a", "b"])
        #expect(try producer.end(true, client) == .none)
        #expect(try read().values == ["a", "b"])
        #expect(try read().lastStableOffset == 3)
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func abortedRecordsAreNamed(age: Transactor.Age) throws {
        var producer = Transactor("x", age)
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        #expect(try producer.end(false, client) == .none)
        #expect(try producer.write("b", client) == .none)
        #expect(try producer.end(true, client) == .none)
        // Readers leave out what lies between the first offset and the marker.
        #expect(try read().aborted == [0])
        #expect(try read().values == ["a", "b"])
    }

    /// What a transaction's end does to the next: nothing.
    @Test(arguments: [Transactor.Age.old, .new])
    func transactionsFollowEachOther(age: Transactor.Age) throws {
        var producer = Transactor("x", age)
        try producer.begin(client)
        for number in 0..<20 {
            #expect(try producer.write("\(number)", client) == .none)
            #expect(try producer.end(number % 2 == 0, client) == .none)
        }
        #expect(try read().aborted == (0..<20).filter { $0 % 2 == 1 }.map { $0 * 2 })
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func aZombieIsFencedOff(age: Transactor.Age) throws {
        var zombie = Transactor("x", age)
        try zombie.begin(client)
        #expect(try zombie.write("lost", client) == .none)
        var producer = Transactor("x", age)
        try producer.begin(client)
        #expect(producer.producer == zombie.producer)
        #expect(producer.epoch > zombie.epoch)
        let refused: KafkaErrorCode = age == .old ? .producerFenced : .invalidProducerEpoch
        #expect(try zombie.write("late", client) == refused)
        #expect(try zombie.end(true, client) == .producerFenced)
        #expect(try producer.write("a", client) == .none)
        #expect(try producer.end(true, client) == .none)
        #expect(try read().aborted == [0])
        #expect(try read().values == ["lost", "a"])
    }

    /// Its client took it for lost, asked again elsewhere, and has begun another since (KAFKA-17754).
    @Test func anEndThatComesLateDoesNotEndTheNextTransaction() throws {
        var producer = Transactor("x", .old)
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        let next = Client(broker)
        #expect(try producer.end(true, next) == .none)
        #expect(try producer.write("b", next) == .none)
        try client.send(producer.end(true), version: producer.endVersion)
        let answer: EndTxnResponse? = try client.answer(version: producer.endVersion)
        #expect(answer == nil)
        #expect(!client.isOpen)
        let reader = Client(broker)
        let found: FetchResponse = try reader.ask(Reading.request("orders"), version: 11)
        #expect(try Reading(found).values == ["a"])
        // Who connects anew is heard.
        #expect(try producer.end(false, Client(broker)) == .none)
    }

    @Test func whatOldClientsDoNotAnnounceIsRefused() throws {
        var producer = Transactor("x", .old)
        try producer.begin(client)
        let request = producer.produce("a", to: "orders")
        #expect(try producer.send(request, client) == .invalidTxnState)
        let abortable: ProduceResponse = try client.ask(request, version: 11)
        #expect(abortable.topics.first?.partitions.first?.errorCode == .transactionAbortable)
        #expect(try read(isCommitted: false).values == [])
    }

    /// Else it would open a transaction that nobody ends (KIP-890).
    @Test func aBatchBehindTheEndOfItsTransactionIsRefused() throws {
        var producer = Transactor("x", .old)
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        let late = producer.produce("b", to: "orders")
        #expect(try producer.end(false, client) == .none)
        #expect(try producer.send(late, client) == .invalidTxnState)
        #expect(try read().lastStableOffset == 2)
    }

    @Test func recordsOfATransactionNeedItsID() throws {
        var producer = Transactor()
        try producer.begin(client)
        var request = producer.produce("a", to: "orders")
        request.transactionalID = nil
        #expect(try producer.send(request, client) == .transactionalIDAuthorizationFailed)
    }

    @Test func manyPartitionsJoinWithOneRequest() throws {
        var producer = Transactor()
        try producer.begin(client)
        var request = producer.produce("a", to: "orders", partition: 0)
        let second = producer.produce("b", to: "orders", partition: 1)
        request.topics[0].partitions += second.topics[0].partitions
        let answer: ProduceResponse = try client.ask(request, version: 12)
        #expect(answer.topics.first?.partitions.map(\.errorCode) == [.none, .none])
        #expect(try producer.end(true, client) == .none)
        #expect(try read(0).values == ["a"])
        #expect(try read(1).values == ["b"])
    }

    @Test func whatTakesTooLongIsAborted() throws {
        var producer = Transactor()
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        broker.pass(milliseconds: 75_000)
        #expect(try read().aborted == [0])
        #expect(try producer.end(true, client) == .producerFenced)
    }

    @Test func topicsThatAreNoMoreHoldNobodyUp() throws {
        try broker.create("gone")
        var producer = Transactor()
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
        #expect(try producer.write("b", to: "gone", client) == .none)
        let deleted: DeleteTopicsResponse = try client.ask(
            DeleteTopicsRequest(topics: [DeleteTopicsRequest.Topic(name: "gone")]),
            version: 6
        )
        #expect(deleted.topics.first?.errorCode == KafkaErrorCode.none)
        #expect(try producer.end(true, client) == .none)
        #expect(try producer.write("c", client) == .none)
        #expect(try producer.end(true, client) == .none)
        #expect(try read().values == ["a", "c"])
    }
}

@Suite struct OffsetsInTransactionTests {
    private let broker: Broker
    private let client: Client

    init() throws {
        broker = Broker()
        client = Client(broker)
        try broker.create("orders")
        let _: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(coordinatorKeys: ["g"]),
            version: 4
        )
        broker.pass(milliseconds: 1_000)
    }

    private func committed() throws -> OffsetFetchResponse.Partition {
        let response: OffsetFetchResponse = try client.ask(
            OffsetFetchRequest(stableOffsetOf: "orders", for: "g"),
            version: 8
        )
        return try #require(response.groups.first?.topics.first?.partitions.first)
    }

    private func commit(
        _ offset: Int64,
        by producer: Transactor
    ) throws -> KafkaErrorCode {
        if producer.age == .old {
            let added: AddOffsetsToTxnResponse = try client.ask(
                producer.add(group: "g"),
                version: 3
            )
            guard added.errorCode == .none else { return added.errorCode }
        }
        let answer: TxnOffsetCommitResponse = try client.ask(
            producer.commitOffset(offset, of: "orders", for: "g"),
            version: producer.offsetsVersion
        )
        return try #require(answer.topics.first?.partitions.first?.errorCode)
    }

    @Test(arguments: [Transactor.Age.old, .new])
    func offsetsHoldOnceTheirTransactionIsCommitted(age: Transactor.Age) throws {
        var producer = Transactor("x", age)
        try producer.begin(client)
        #expect(try commit(5, by: producer) == .none)
        #expect(try committed().errorCode == .unstableOffsetCommit)
        #expect(try producer.end(true, client) == .none)
        #expect(try committed().committedOffset == 5)
        #expect(try commit(9, by: producer) == .none)
        #expect(try producer.end(false, client) == .none)
        #expect(try committed().committedOffset == 5)
        #expect(try committed().errorCode == .none)
    }

    @Test func offsetsOfNoTransactionAreRefused() throws {
        var producer = Transactor("x", .old)
        try producer.begin(client)
        let answer: TxnOffsetCommitResponse = try client.ask(
            producer.commitOffset(5, of: "orders", for: "g"),
            version: 3
        )
        #expect(answer.topics.first?.partitions.first?.errorCode == .invalidTxnState)
    }
}

@Suite(.shards(1, 3)) struct TransactionAdminTests {
    private let broker: Broker
    private let client: Client
    private var producer = Transactor()

    init() throws {
        broker = Broker()
        client = Client(broker)
        try broker.create("orders")
        let _: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(coordinatorKeys: ["x"]),
            version: 4
        )
        broker.pass(milliseconds: 1_000)
        try producer.begin(client)
        #expect(try producer.write("a", client) == .none)
    }

    @Test func transactionsAreDescribedAndListed() throws {
        let described: DescribeTransactionsResponse = try client.ask(
            DescribeTransactionsRequest(transactionalIDs: ["x", "none"]),
            version: 0
        )
        let known = try #require(described.transactions.first)
        #expect(known.transactionState == "Ongoing")
        #expect(known.producerID == producer.producer)
        #expect(known.transactionStartTimeMs == Broker.wallTime)
        #expect(known.topics.map(\.name) == ["orders"])
        #expect(described.transactions.last?.errorCode == .transactionalIDNotFound)
        for (filters, count) in [([], 1), (["Ongoing"], 1), (["Empty"], 0), (["Odd"], 0)] {
            let listed: ListTransactionsResponse = try client.ask(
                ListTransactionsRequest(stateFilters: filters),
                version: 1
            )
            #expect(listed.transactions.count == count, "\(filters)")
            #expect(listed.unknownStateFilters == filters.filter { $0 == "Odd" })
        }
    }

    @Test func aHangingTransactionIsSeenAndAborted() throws {
        let described: DescribeProducersResponse = try client.ask(
            DescribeProducersRequest(
                topics: [DescribeProducersRequest.Topic(name: "orders", partitions: [0])]
            ),
            version: 0
        )
        let found = try #require(described.topics.first?.partitions.first?.activeProducers.first)
        #expect(found.producerID == producer.producer)
        #expect(found.currentTxnStartOffset == 0)
        let marker = WriteTxnMarkersRequest.Marker(
            producerID: found.producerID,
            producerEpoch: Int16(found.producerEpoch),
            transactionResult: false,
            topics: [WriteTxnMarkersRequest.Topic(name: "orders", partitions: [0])],
            coordinatorEpoch: 1_000
        )
        let written: WriteTxnMarkersResponse = try client.ask(
            WriteTxnMarkersRequest(markers: [marker]),
            version: 1
        )
        #expect(
            written.markers.first?.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none
        )
        let read: FetchResponse = try client.ask(Reading.request("orders"), version: 11)
        #expect(try Reading(read).lastStableOffset == 2)
    }

    @Test func clientsAreToldThatEpochsRise() throws {
        let versions: APIVersionsResponse = try client.ask(APIVersionsRequest(), version: 3)
        let feature = try #require(
            versions.finalizedFeatures.first { $0.name == "transaction.version" }
        )
        #expect(feature.maxVersionLevel == 2)
        #expect(versions.finalizedFeaturesEpoch >= 0)
    }
}
