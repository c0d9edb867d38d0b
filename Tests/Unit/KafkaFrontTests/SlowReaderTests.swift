import MartletController
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Clients that ask for much and do not read it.
@Suite struct SlowReaderTests {
    private var broker: Broker

    /// Of each batch.
    private static let valueBytes = 900_000

    init() throws { try self.init(KafkaFrontSettings()) }

    /// Starts a broker with three batches.
    private init(_ settings: KafkaFrontSettings) throws {
        broker = Broker(settings: settings)
        try broker.create("orders")
        for _ in 0..<3 { try produce() }
    }

    /// Replaces the broker by one with a limit changed.
    private mutating func limit(
        _ field: WritableKeyPath<KafkaFrontSettings, Int>,
        to bytes: Int
    ) throws {
        var settings = KafkaFrontSettings()
        settings[keyPath: field] = bytes
        self = try Self(settings)
    }

    private func produce() throws {
        var builder = BatchBuilder()
        let value = ByteSlice([UInt8](repeating: 97, count: Self.valueBytes))
        builder.add(key: nil, value: value, timestamp: Broker.wallTime)
        let answer: ProduceResponse = try Client(broker).ask(
            ProduceRequest(builder.batch, to: "orders"),
            version: 9
        )
        try #require(answer.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
    }

    private func fetch(from offset: Int64 = 0, wait: Int32 = 0, minBytes: Int32 = 1) -> FetchRequest
    {
        let partition = FetchRequest.Partition(
            index: 0,
            fetchOffset: offset,
            partitionMaxBytes: .max
        )
        return FetchRequest(
            maxWaitMs: wait,
            minBytes: minBytes,
            topics: [FetchRequest.Topic(name: "orders", partitions: [partition])]
        )
    }

    /// Whole batches of the next answer, if it has come.
    private func batchCount(_ client: Client) throws -> Int? {
        let answer: FetchResponse? = try client.answer(version: 11)
        return answer?.topics.first?.partitions.first?.records.map { $0.count / Self.valueBytes }
    }

    /// One that has asked for everything, and whose socket is full.
    private func slowClient() throws -> Client {
        let client = Client(broker)
        client.reads(atMost: 1)
        try client.send(fetch(), version: 11)
        return client
    }

    @Test func onlyWhatTheSocketTakesIsCopied() throws {
        let client = try slowClient()
        #expect(client.channel.writtenByteCount == MartletKafkaFront.Limits.bytesPerBufferMax)
        #expect(broker.responseBytes > 3 * Self.valueBytes)
        // Its next question waits, and is answered behind.
        try client.send(APIVersionsRequest(), version: 0)
        client.reads(atMost: 1)
        #expect(client.channel.writtenByteCount == 2 * MartletKafkaFront.Limits.bytesPerBufferMax)
        #expect(try batchCount(client) == nil)
        client.reads(atMost: .max)
        #expect(try batchCount(client) == 3)
        let versions: APIVersionsResponse? = try client.answer(version: 0)
        #expect(versions?.errorCode == KafkaErrorCode.none)
        #expect(broker.responseBytes == 0)
    }

    @Test func whatIsLeftOfAnAnswerGoesWithItsClient() throws {
        let client = try slowClient()
        #expect(broker.responseBytes > 0)
        client.channel.disconnect()
        #expect(broker.responseBytes == 0)
    }

    @Test mutating func anAnswerHasAShareOfTheRoom() throws {
        try limit(\.responseBytesMax, to: 2_000_000 * MartletKafkaFront.Limits.responseBudgetShares)
        let client = Client(broker)
        // It is not waited for more than there is room for.
        try client.send(fetch(wait: 60_000, minBytes: 2_500_000), version: 11)
        #expect(try batchCount(client) == 2)
    }

    @Test func whoDoesNotReadOnGoesWhenOthersNeedTheRoom() throws {
        let slow = try (0..<4).map { _ in try slowClient() }
        let slowBytes = broker.responseBytes
        broker.pass(milliseconds: 60_000)
        #expect(slow.allSatisfy { $0.isOpen })
        // Other responses fill the budget until two of the four have to go.
        let others = KafkaFrontSettings().responseBytesMax / 2 - slowBytes / 2
        broker.front.context.buffers.addResponseBytes(others, for: .soleTenant)
        // Who has just taken something is waited for.
        slow[0].reads(atMost: 1)
        broker.pass(milliseconds: 1_000)
        #expect(slow.map(\.isOpen).filter { $0 }.count == 2)
        #expect(slow[0].isOpen)
        #expect(broker.responseBytes == others + slowBytes / 2)
        let other = Client(broker)
        try other.send(fetch(), version: 11)
        #expect(try batchCount(other) == 3)
    }

    /// Together they get more than there is room for.
    @Test mutating func whatManyWaitForIsSentToAllAtOnce() throws {
        try limit(\.responseBytesMax, to: Self.valueBytes)
        let clients = (0..<5).map { _ in Client(broker) }
        for client in clients { try client.send(fetch(from: 3, wait: 60_000), version: 11) }
        try produce()
        for client in clients { #expect(try batchCount(client) == 1) }
    }

    /// Others are served, and nothing more is kept than all may hold together.
    @Test mutating func answersCountAmongWhatConnectionsShare() throws {
        try limit(\.bufferBytesMax, to: 5 * Self.valueBytes)
        let slow = try (0..<10).map { _ in
            let client = try slowClient()
            // A response from another shard is counted after the request has been read.
            broker.pass(milliseconds: 50)
            #expect(broker.responseBytes <= 5 * Self.valueBytes)
            return client
        }
        #expect(slow.contains { !$0.isOpen })
        let versions: APIVersionsResponse = try Client(broker).ask(APIVersionsRequest(), version: 0)
        #expect(versions.errorCode == KafkaErrorCode.none)
    }
}
