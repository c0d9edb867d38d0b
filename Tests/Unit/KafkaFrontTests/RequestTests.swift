import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

@Suite struct RequestFramesTests {
    @Test func requestsAreCutAtWhateverPlaceTheyArrive() throws {
        let bytes: [UInt8] = [0, 0, 0, 2, 1, 2, 0, 0, 0, 1, 3]
        for step in 1...bytes.count {
            var frames = RequestFrames()
            var found: [[UInt8]] = []
            for start in stride(from: 0, to: bytes.count, by: step) {
                let part = Array(bytes[start..<min(start + step, bytes.count)])
                try part.withUnsafeBytes { part in
                    try frames.receive(part) { found.append($0.array) }
                }
            }
            #expect(found == [[1, 2], [3]], "in steps of \(step)")
            #expect(frames.heldBytes == 0)
        }
    }

    @Test(arguments: [[0, 0, 0, 0], [255, 255, 255, 255], [7, 0, 0, 0]] as [[UInt8]])
    func impossibleLengthsAreRefused(head: [UInt8]) {
        var frames = RequestFrames()
        #expect(throws: RequestFrames.BadLength.self) {
            try head.withUnsafeBytes { try frames.receive($0) { _ in } }
        }
    }

    @Test func aLengthAloneTakesNoMemory() throws {
        var frames = RequestFrames()
        let head: [UInt8] = [6, 0, 0, 0, 1]
        try head.withUnsafeBytes { try frames.receive($0) { _ in } }
        #expect(frames.heldBytes <= 2 * MartletKafkaFront.Limits.smallRequestBytes)
    }

    @Test func whoHasSentALongRequestGetsRoomForAnother() throws {
        var frames = RequestFrames()
        let length = 4 * MartletKafkaFront.Limits.smallRequestBytes
        let head = withUnsafeBytes(of: Int32(length).bigEndian) { Array($0) }
        let request = head + [UInt8](repeating: 7, count: length)
        var count = 0
        try request.withUnsafeBytes { try frames.receive($0) { count += $0.count } }
        #expect(count == length)
        #expect(frames.heldBytes == 0)
        try (head + [7]).withUnsafeBytes { try frames.receive($0) { _ in } }
        #expect(frames.heldBytes >= length)
    }

    @Test(arguments: [3, 8, 9, 13] as [Int16], [1, 7, 1_000, 1 << 20])
    func aProduceRequestThatIsTooLargeLosesItsRecords(version: Int16, step: Int) throws {
        func frame(_ first: ByteSlice, _ second: ByteSlice, _ third: ByteSlice) -> [UInt8] {
            let topics = [[first, "small", second], [.empty, third], []].map {
                (batches: [ByteSlice]) in
                let partitions = batches.map {
                    ProduceRequest.Partition(index: 1, records: RecordsPayload([$0]))
                }
                return ProduceRequest.Topic(name: "t", partitions: partitions)
            }
            var writer = KafkaWriter()
            writer.request(
                ProduceRequest(transactionalID: "id", acks: -1, topics: topics),
                KafkaRequestHeader(api: .produce, version: version, correlationID: 1, clientID: "c")
            )
            return writer.joined().array
        }
        let large = ByteSlice([UInt8](repeating: 7, count: 11_000))
        let (half, small) = (large[0..<6_000], frame("a", "b", "c"))
        let bytes = frame(large, half, half) + small + frame(half, half, large)
        var (frames, found) = (RequestFrames(), [[UInt8]]())
        frames.produceBytesMax = 10_000
        for start in stride(from: 0, to: bytes.count, by: step) {
            try bytes[start...].prefix(step).withUnsafeBytes {
                try frames.receive($0) { found.append($0.array) }
            }
        }
        let stubs = [true, false].map {
            ByteSlice(DroppedBatch(head: large[0..<61], isFirst: $0).bytes)
        }
        let kept = [frame(stubs[0], half, stubs[1]), small, frame(half, stubs[1], stubs[1])]
        #expect(found == kept.map { Array($0.dropFirst(4)) })
        #expect(stubs.map { DroppedBatch($0)?.isFirst } == [true, false])
    }

    @Test(arguments: [3, 8, 9, 13] as [Int16], [1, 7, 1_000, 1 << 20])
    func aProduceRequestWithoutAResponseIsSplitInstead(version: Int16, step: Int) throws {
        func frame(_ topics: [(name: ByteSlice, batches: [(Int32, ByteSlice)])]) -> [UInt8] {
            let topics = topics.map { name, batches in
                ProduceRequest.Topic(
                    name: name,
                    partitions: batches.map { .init(index: $0, records: RecordsPayload([$1])) }
                )
            }
            var writer = KafkaWriter()
            writer.request(
                ProduceRequest(acks: 0, topics: topics),
                KafkaRequestHeader(api: .produce, version: version, correlationID: 1, clientID: "c")
            )
            return writer.joined().array
        }
        let large = ByteSlice([UInt8](repeating: 7, count: 11_000))
        let half = large[0..<6_000]
        // The count of 200 partitions takes two bytes in the flexible versions, and those of its parts one.
        let tiny: [(Int32, ByteSlice)] = (10..<210).map { ($0, "x") }
        let first: [(Int32, ByteSlice)] = [(Int32(0), half)] + Array(tiny.prefix(100))
        let second: [(Int32, ByteSlice)] = [(Int32(1), half)] + Array(tiny.suffix(100))
        let bytes = frame([
            ("t", first + second), ("u", [(0, half), (1, large), (2, "y")]), ("v", [(0, half)]),
        ])
        var (frames, found) = (RequestFrames(), [[UInt8]]())
        frames.produceBytesMax = 10_000
        for start in stride(from: 0, to: bytes.count, by: step) {
            try bytes[start...].prefix(step).withUnsafeBytes {
                try frames.receive($0) { found.append($0.array) }
            }
        }
        let stub = ByteSlice(DroppedBatch(head: large[0..<61], isFirst: true).bytes)
        let parts = [
            frame([("t", first)]), frame([("t", second)]),
            frame([("u", [(0, half)])]),
            frame([("u", [(1, stub), (2, "y")]), ("v", [(0, half)])]),
        ]
        #expect(found == parts.map { Array($0.dropFirst(4)) })
        #expect(frames.heldBytes == 0)
    }

    @Test func aLargeHeaderIsNotRepeatedForEachPartition() throws {
        let partitions = (0..<100).map {
            ProduceRequest.Partition(index: $0, records: RecordsPayload(["x"]))
        }
        var writer = KafkaWriter()
        writer.request(
            ProduceRequest(acks: 0, topics: [.init(name: "t", partitions: partitions)]),
            KafkaRequestHeader(api: .produce, version: 9, correlationID: 1, clientID: "c")
        )
        // The header's empty list of tags becomes one tag of 2^20 bytes.
        var body = Array(writer.joined().array.dropFirst(4))
        body.replaceSubrange(
            11...11,
            with: [1, 0, 0x80, 0x80, 0x40] + [UInt8](repeating: 0, count: 1 << 20)
        )
        let length = withUnsafeBytes(of: Int32(body.count).bigEndian, Array.init)
        var (frames, sizes) = (RequestFrames(), [Int]())
        frames.produceBytesMax = 10_000
        try (length + body).withUnsafeBytes { try frames.receive($0) { sizes.append($0.count) } }
        #expect(sizes == [body.count])
    }
}

@Suite struct ReplyQueueTests {
    private func takeNext(_ queue: inout ReplyQueue) -> String? {
        guard let part = queue.takePart() else { return nil }
        let channel = Client(Broker()).channel
        part.write(to: channel)
        channel.flush()
        return String(decoding: channel.takeOutput(), as: UTF8.self)
    }

    @Test(arguments: [false, true]) func noResponseFollowsTheClosingRequest(isAnswered: Bool) {
        var queue = ReplyQueue()
        let requests = (0..<4).map { _ in queue.open(byteCount: 1, isProduce: false) }
        queue.answer(requests[2], Reply(pieces: ["ccc"]))
        queue.answer(requests[1], isAnswered ? Reply(pieces: ["bb"]) : nil)
        queue.discard(after: requests[1])
        queue.answer(requests[3], Reply(pieces: ["dddd"]))
        queue.answer(requests[0], Reply(pieces: ["a"]))
        let sizes = requests.compactMap { _ in queue.takePart()?.byteCount }
        #expect(sizes == (isAnswered ? [1, 2] : [1]))
        #expect(queue.isEmpty && queue.waitingBytes == 0)
    }

    @Test func answersGoOutInTheOrderOfTheirRequests() {
        var queue = ReplyQueue()
        let requests = (0..<4).map { _ in queue.open(byteCount: 0, isProduce: false) }
        queue.answer(requests[2], Reply(pieces: ["c"]))
        queue.answer(requests[1], nil)
        #expect(takeNext(&queue) == nil)
        queue.answer(requests[0], Reply(pieces: ["a"]))
        queue.answer(requests[0], Reply(pieces: ["again"]))
        #expect(takeNext(&queue) == "a")
        #expect(takeNext(&queue) == "c")
        #expect(takeNext(&queue) == nil)
        #expect(queue.openCount == 1)
        #expect(queue.waitingBytes == 0)
    }

    @Test func requestsCountUntilTheyAreAnswered() {
        var queue = ReplyQueue()
        let requests = [1, 2, 4].map { queue.open(byteCount: $0, isProduce: false) }
        queue.answer(requests[1], Reply(pieces: ["b"]))
        queue.answer(requests[1], Reply(pieces: ["again"]))
        #expect(queue.openBytes == 5)
        queue.answer(requests[2], nil)
        #expect(queue.openBytes == 1)
    }
}

@Suite struct RefusedRequestTests {
    @Test func versionsThatNobodyKnowsAreToldInTheFirst() throws {
        let client = Client(Broker())
        try client.send([0, 0, 0, 11, 0, 18, 0, 99, 0, 0, 0, 7, 255, 255, 0])
        let answer: APIVersionsResponse = try #require(
            try client.answer(version: 0, correlation: 7)
        )
        #expect(answer.errorCode == .unsupportedVersion)
        #expect(answer.apiKeys.contains { $0.apiKey == 18 && $0.maxVersion == 4 })
        #expect(client.isOpen)
    }

    @Test(
        arguments: [
            [0, 0, 0, 10, 0, 250, 0, 0, 0, 0, 0, 7, 255, 255],
            [0, 0, 0, 10, 0, 3, 0, 99, 0, 0, 0, 7, 255, 255],
            [0, 0, 0, 10, 0, 3, 0, 1, 0, 0, 0, 7, 255, 255],
            [0, 0, 0, 3, 1, 2, 3],
            [255, 255, 255, 255],
        ] as [[UInt8]]
    )
    func whatTheProtocolHasNoWordForEndsTheConnection(bytes: [UInt8]) throws {
        let client = Client(Broker())
        try client.send(bytes)
        #expect(!client.isOpen)
    }

    @Test func whatIsBehindAMessageIsNotLookedAt() throws {
        let client = Client(Broker())
        try client.send([0, 0, 0, 13, 0, 18, 0, 0, 0, 0, 0, 7, 255, 255, 1, 2, 3])
        let answer: APIVersionsResponse = try #require(
            try client.answer(version: 0, correlation: 7)
        )
        #expect(answer.errorCode == .none)
    }
}

@Suite struct IdleConnectionTests {
    @Test func aConnectionThatSaysNothingIsClosedAfterTenMinutes() throws {
        let broker = Broker()
        let idle = Client(broker)
        let busy = Client(broker)
        broker.pass(milliseconds: 300_000)
        let _: APIVersionsResponse = try busy.ask(APIVersionsRequest(), version: 0)
        broker.pass(milliseconds: 301_000)
        #expect(!idle.isOpen)
        #expect(busy.isOpen)
    }
}

@Suite struct KafkaMetricsTests {
    @Test func thePageHasEveryMetricOfTheFront() throws {
        let broker = Broker()
        let client = Client(broker, on: 0)
        let _: APIVersionsResponse = try client.ask(APIVersionsRequest(), version: 0)
        var page = Exposition()
        broker.front.writeMetrics(into: &page)
        let text = String(decoding: page.bytes, as: UTF8.self)
        for metric in Metric.streams { #expect(text.contains("\n\(metric.name) ")) }
        #expect(text.contains("\nmartlet_kafka_requests_total 1\n"))
    }
}

@Suite struct FreshTopicTests {
    @Test func everyNodeKnowsATopicOnceItIsCreated() throws {
        let cluster = BrokerCluster()
        let topic = CreateTopicsRequest.Topic(name: "new", numPartitions: 1, replicationFactor: 3)
        let created: CreateTopicsResponse = try cluster.ask(
            cluster.brokers[0],
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
        #expect(created.topics.map(\.errorCode) == [.none])
        for broker in cluster.brokers {
            let answer: MetadataResponse = try cluster.ask(
                broker,
                MetadataRequest(
                    topics: [MetadataRequest.Topic(name: "new")],
                    allowAutoTopicCreation: false
                ),
                version: 9
            )
            #expect(answer.topics.map(\.errorCode) == [.none])
        }
    }
}

@Suite struct DeferredRequestTests {
    @Test func whoAsksBeforeAnyBrokerIsKnownHearsOnceOneIs() throws {
        let broker = Broker(isRegistered: false)
        let client = Client(broker)
        try client.send(MetadataRequest(topics: []), version: 9)
        broker.pass(milliseconds: 500)
        let early: MetadataResponse? = try client.answer(version: 9)
        #expect(early == nil)
        broker.register()
        broker.pass(milliseconds: 100)
        let answer: MetadataResponse = try #require(try client.answer(version: 9))
        #expect(answer.brokers.map(\.nodeID) == [1])
        #expect(answer.controllerID == 1)
    }

    @Test func whoAsksBeforeThereAreMembersCanCreateTopicsOnceAnswered() throws {
        let broker = Broker(isFounded: false)
        let client = Client(broker)
        try client.send(MetadataRequest(topics: []), version: 9)
        broker.pass(milliseconds: 500)
        let early: MetadataResponse? = try client.answer(version: 9)
        #expect(early == nil)
        broker.found()
        broker.pass(milliseconds: 100)
        let answer: MetadataResponse = try #require(try client.answer(version: 9))
        #expect(answer.controllerID == 1)
        let created: CreateTopicsResponse = try client.ask(
            CreateTopicsRequest(topics: [
                CreateTopicsRequest.Topic(name: "orders", numPartitions: 1, replicationFactor: 1)
            ]),
            version: 7
        )
        #expect(created.topics.map(\.errorCode) == [KafkaErrorCode.none])
    }

    @Test func whoAsksForACoordinatorBeforeThereIsOneHearsOnceThereIs() throws {
        let broker = Broker()
        let client = Client(broker)
        try client.send(FindCoordinatorRequest(key: "g"), version: 3)
        let early: FindCoordinatorResponse? = try client.answer(version: 3)
        #expect(early == nil)
        broker.pass(milliseconds: 2_000)
        let answer: FindCoordinatorResponse = try #require(try client.answer(version: 3))
        #expect(answer.errorCode == KafkaErrorCode.none)
        #expect(answer.nodeID == 1)
    }

    @Test func whoAsksForManyCoordinatorsIsAnsweredAtOnce() throws {
        let client = Client(Broker())
        let keys = (0..<11).map { ByteSlice("g\($0)") }
        let answer: FindCoordinatorResponse = try client.ask(
            FindCoordinatorRequest(coordinatorKeys: keys),
            version: 4
        )
        #expect(answer.coordinators.count == 11)
        #expect(answer.coordinators.allSatisfy { $0.errorCode == .coordinatorNotAvailable })
    }

    @Test func nobodyWaitsForLong() throws {
        let broker = Broker(isRegistered: false)
        let client = Client(broker)
        try client.send(MetadataRequest(topics: []), version: 9)
        broker.pass(milliseconds: 11_000)
        let answer: MetadataResponse = try #require(try client.answer(version: 9))
        #expect(answer.brokers.isEmpty)
    }
}
