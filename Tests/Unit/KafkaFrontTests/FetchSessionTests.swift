import MartletController
import MartletCryptography
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Consumers that say once what they read, and hear only what is new (KIP-227).
@Suite(.shards(1, 3)) struct FetchSessionTests {
    private let broker = Broker()
    private let consumer: Client
    private let producer: Client
    private let topic: KafkaUUID

    init() throws {
        try broker.create("orders", partitions: 50)
        consumer = Client(broker)
        producer = Client(broker)
        topic = broker.shard.metadata?.topic(named: "orders").map { KafkaUUID($0.id) } ?? .zero
    }

    private func produce(_ value: String, to partition: Int32) throws {
        var batch = BatchBuilder()
        batch.add(key: nil, value: ByteSlice(value), timestamp: Broker.wallTime)
        let records = ProduceRequest.Partition(
            index: partition,
            records: RecordsPayload(batch.batch)
        )
        let answer: ProduceResponse = try producer.ask(
            ProduceRequest(
                acks: -1,
                timeoutMs: 1_000,
                topics: [ProduceRequest.Topic(topicID: topic, partitions: [records])]
            ),
            version: 13
        )
        try #require(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
    }

    private func request(
        _ session: Int32,
        _ epoch: Int32,
        _ places: [(partition: Int32, offset: Int64)] = [],
        forgotten: [Int32] = [],
        wait: Int32 = 0,
        bytesMax: Int32 = .max
    ) -> FetchRequest {
        let partitions = places.map {
            FetchRequest.Partition(
                index: $0.partition,
                fetchOffset: $0.offset,
                partitionMaxBytes: 1 << 20
            )
        }
        return FetchRequest(
            maxWaitMs: wait,
            minBytes: 1,
            maxBytes: bytesMax,
            sessionID: session,
            sessionEpoch: epoch,
            topics: places.isEmpty
                ? [] : [FetchRequest.Topic(topicID: topic, partitions: partitions)],
            forgottenTopics: forgotten.isEmpty
                ? [] : [FetchRequest.ForgottenTopic(topicID: topic, partitions: forgotten)]
        )
    }

    private func fetch(_ request: FetchRequest) throws -> FetchResponse {
        try consumer.ask(request, version: 13)
    }

    /// Each partition that is told of, with the number of its batches' bytes as a claim.
    private func told(_ response: FetchResponse) -> [Int32: Bool] {
        let partitions = response.topics.flatMap(\.partitions)
        return Dictionary(
            partitions.map { ($0.index, $0.records?.isEmpty == false) },
            uniquingKeysWith: { $1 }
        )
    }

    private func open() throws -> Int32 {
        let response = try fetch(request(0, 0, (0..<50).map { ($0, 0) }))
        try #require(response.sessionID > 0)
        #expect(told(response).count == 50)
        return response.sessionID
    }

    @Test func aSessionIsNeitherUsedNorEndedByAnotherUser() throws {
        let thief = Client(broker, on: consumer.front.context.router.shard.number)
        for (client, user) in [(consumer, "alice"), (thief, "eve")] {
            broker.put(user, "pencil")
            #expect(try client.logIn(user, "pencil", by: .sha256)?.errorCode == KafkaErrorCode.none)
        }
        let session = try open()
        let stolen: FetchResponse = try thief.ask(request(session, 1), version: 13)
        #expect(stolen.errorCode == .fetchSessionIDNotFound)
        let _: FetchResponse = try thief.ask(request(session, -1), version: 13)
        #expect(try fetch(request(session, 1)).errorCode == .none)
    }

    @Test func onlyWhatIsNewIsTold() throws {
        let session = try open()
        #expect(try told(fetch(request(session, 1))).isEmpty)
        try produce("a", to: 7)
        #expect(try told(fetch(request(session, 2))) == [7: true])
        // The consumer has not said that it read it.
        #expect(try told(fetch(request(session, 3))) == [7: true])
        #expect(try told(fetch(request(session, 4, [(7, 1)]))).isEmpty)
        #expect(consumer.front.fetches.sessionCache[session, .anonymous]?.dirty.isEmpty == true)
    }

    @Test func aFetchOfASessionWaitsForAnyOfItsPartitions() throws {
        let session = try open()
        try consumer.send(request(session, 1, wait: 10_000), version: 13)
        let early: FetchResponse? = try consumer.answer(version: 13)
        #expect(early == nil)
        try produce("a", to: 49)
        let answer: FetchResponse = try #require(try consumer.answer(version: 13))
        #expect(told(answer) == [49: true])
        try consumer.send(request(session, 2, [(49, 1)], wait: 500), version: 13)
        broker.pass(milliseconds: 600)
        let nothing: FetchResponse = try #require(try consumer.answer(version: 13))
        #expect(told(nothing).isEmpty)
    }

    @Test func whoeverWasServedGoesBehindTheOthers() throws {
        let session = try open()
        for partition in [3, 5, 9] as [Int32] { try produce("a", to: partition) }
        var served: [Int32] = []
        for epoch in 1...4 as ClosedRange<Int32> {
            served += try told(fetch(request(session, epoch, bytesMax: 1))).keys.filter {
                [3, 5, 9].contains($0)
            }
        }
        #expect(served == [3, 5, 9, 3])
    }

    /// Redpanda #3336: the order changed between two looks of a fetch that waited for more.
    @Test func aFetchThatLooksTwiceGivesEachPartitionItsOwnRecords() throws {
        let session = try open()
        let values: [Int32: String] = [3: "few", 9: String(repeating: "more", count: 200)]
        var patient = request(session, 1, wait: 10_000)
        patient.minBytes = 500
        try consumer.send(patient, version: 13)
        try produce(values[3] ?? "", to: 3)
        #expect(try consumer.answer(version: 13) as FetchResponse? == nil)
        try produce(values[9] ?? "", to: 9)
        let answer: FetchResponse = try #require(try consumer.answer(version: 13))
        #expect(told(answer) == [3: true, 9: true])
        for partition in answer.topics.flatMap(\.partitions) {
            let bytes = partition.records?.joined.array ?? []
            #expect(bytes.firstRange(of: Array((values[partition.index] ?? "?").utf8)) != nil)
        }
    }

    @Test func partitionsComeAndGo() throws {
        let session = try open()
        try produce("a", to: 7)
        try produce("a", to: 8)
        #expect(try told(fetch(request(session, 1, forgotten: [7]))) == [8: true])
        #expect(try told(fetch(request(session, 2, [(7, 0), (8, 1)]))) == [7: true])
        #expect(consumer.front.fetches.sessionCache.partitionCount == 50)
    }

    @Test func errorsAreToldUntilTheyAreOver() throws {
        let session = try open()
        for epoch in 1...2 as ClosedRange<Int32> {
            let response = try fetch(request(session, epoch, epoch == 1 ? [(60, 0)] : []))
            let partitions = response.topics.flatMap(\.partitions)
            #expect(partitions.map(\.errorCode) == [.unknownTopicOrPartition])
        }
        let _: DeleteTopicsResponse = try producer.ask(
            DeleteTopicsRequest(topics: [DeleteTopicsRequest.Topic(name: "orders")]),
            version: 6
        )
        #expect(try told(fetch(request(session, 3))).count == 51)
    }

    @Test func sessionsThatAreNotKnownAreRefused() throws {
        let session = try open()
        #expect(try fetch(request(session + 1, 1)).errorCode == .fetchSessionIDNotFound)
        #expect(try fetch(request(session, 2)).errorCode == .invalidFetchSessionEpoch)
        let byName: FetchResponse = try consumer.ask(request(session, 1), version: 12)
        #expect(byName.errorCode == .fetchSessionTopicIDError)
        #expect(try fetch(request(session, 1)).errorCode == .none)
        // Its last fetch ends it.
        #expect(try fetch(request(session, -1, [(0, 0)])).sessionID == 0)
        #expect(try fetch(request(session, 2)).errorCode == .fetchSessionIDNotFound)
        #expect(consumer.front.fetches.sessionCache.count == 0)
        #expect(consumer.front.fetches.sessionCache.partitionCount == 0)
    }

    @Test func whoHasNoRoomForASessionSaysEverythingEachTime() throws {
        let bytesMax = KafkaFrontSettings().fetchSessionBytesMax
        let cache = FetchSessionCache(bytesMax: bytesMax, shardCount: 1)
        func insert(_ id: Int32, partitions: Int = 1, at now: Instant) -> Bool {
            let session = FetchSession(id, owner: .anonymous, usesTopicIDs: true, now: now)
            return cache.insert(session, partitionCount: partitions)
        }
        #expect(!insert(-1, at: .zero))
        #expect(
            !insert(
                1,
                partitions: MartletKafkaFront.Limits.fetchSessionPartitionsMax + 1,
                at: .zero
            )
        )
        for id in 1...Int32(BrokerLimit.fetchSessions.defaultValue) {
            #expect(insert(id, at: .zero))
        }
        let soon = Instant(MartletKafkaFront.Limits.fetchSessionNanoseconds - 1)
        #expect(!insert(5_000, at: soon))
        cache[1, .anonymous]?.lastUsed = soon
        #expect(insert(5_000, at: Instant(MartletKafkaFront.Limits.fetchSessionNanoseconds)))
        #expect(cache[1, .anonymous] != nil)
        #expect(cache[2, .anonymous] == nil)
    }
}

@Suite struct FetchSessionBudgetTests {
    @Test func idleSessionsMakeRoomForPartitions() throws {
        var settings = KafkaFrontSettings()
        settings.fetchSessionBytesMax = 60 * MartletKafkaFront.Limits.fetchSessionPartitionBytes
        let broker = Broker(settings: settings)
        try broker.create("orders", partitions: 50)
        let client = Client(broker)
        func opens(partitions count: Int32) throws -> Bool {
            let partitions = (0..<count).map { FetchRequest.Partition(index: $0) }
            var request = FetchRequest(topics: [.init(name: "orders", partitions: partitions)])
            (request.maxWaitMs, request.sessionEpoch) = (0, 0)
            let response: FetchResponse = try client.ask(request, version: 11)
            return response.sessionID != 0
        }
        #expect(try [25, 25, 50].map(opens) == [true, true, false])
        let cache = client.front.fetches.sessionCache
        let late = Instant(2 * MartletKafkaFront.Limits.fetchSessionNanoseconds)
        let session = FetchSession(.max, owner: .anonymous, usesTopicIDs: true, now: late)
        #expect(cache.insert(session, partitionCount: 50))
        #expect(cache.count == 1)
    }
}

@Suite struct WaitingFetchesTests {
    @Test func fetchesExpireOnceInDeadlineOrder() {
        var waiting = WaitingFetches()
        for (id, milliseconds) in zip(UInt64(0)..., [300, 100, 200, 100] as [UInt64]) {
            let deadline = Instant(milliseconds * 1_000_000)
            waiting.insert(id, connection: 1, groups: [GroupID(9)], deadline: deadline)
        }
        #expect(waiting.takeOverdue(at: Instant(99_000_000)).isEmpty)
        #expect(waiting.takeOverdue(at: Instant(150_000_000)) == [1, 3])
        waiting.remove(1)
        waiting.reschedule(3, to: Instant(250_000_000))
        #expect(waiting.takeOverdue(at: Instant(10_000_000_000)) == [2, 3, 0])
        #expect(waiting.takeOverdue(at: Instant(10_000_000_000)).isEmpty)
        #expect(waiting.fetches(of: GroupID(9)) == [0, 2, 3])
        #expect(waiting.fetches(ofConnection: 1) == [0, 2, 3])
    }
}
