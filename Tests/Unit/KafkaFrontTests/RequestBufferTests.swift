import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStorage
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// More incomplete requests than the buffers hold.
@Suite struct RequestBufferTests {
    private static let bufferBytes = 2 << 20
    private static let readBytes = 50_000

    private func makeBroker(pools: MemoryPools = MemoryPools()) -> Broker {
        var settings = KafkaFrontSettings()
        (settings.bufferBytesMax, settings.pools) = (Self.bufferBytes, pools)
        return Broker(settings: settings)
    }

    /// An ApiVersions request of version 0 with padding.
    private func request(of length: Int) -> [UInt8] {
        withUnsafeBytes(of: Int32(length).bigEndian) { Array($0) }
            + [0, 18, 0, 0, 0, 0, 0, 1, 255, 255] + [UInt8](repeating: 0, count: length - 10)
    }

    /// Sends a piece of each stream in turn while its connection is read, and returns the most that was held.
    @discardableResult
    private func interleave(
        _ streams: [(client: Client, bytes: [UInt8])],
        to broker: Broker,
        rounds: Int = 2_000
    ) throws -> Int {
        var (rests, peak) = (streams.map { $0.bytes[...] }, 0)
        let shared = broker.front.context.shared
        for _ in 0..<rounds where rests.contains(where: { !$0.isEmpty }) {
            for (index, (client, _)) in streams.enumerated() where !client.channel.isReadPaused {
                try client.send(Array(rests[index].prefix(Self.readBytes)))
                rests[index] = rests[index].dropFirst(Self.readBytes)
                peak = max(peak, shared.bufferBudget.used + shared.unclaimedBudget.used)
            }
            broker.workers.runAll()
            broker.passTick()
        }
        return peak
    }

    @Test func producersWithoutAcknowledgementsWaitAndLoseNothing() throws {
        let broker = makeBroker()
        try broker.create("orders")
        var builder = BatchBuilder()
        let value = ByteSlice([UInt8](repeating: 97, count: 900_000))
        builder.add(key: nil, value: value, timestamp: Broker.wallTime)
        let produce = ProduceRequest(builder.batch, to: "orders", acks: 0)
        let streams = (0..<12).map { _ in
            let client = Client(broker)
            return (
                client: client, bytes: (0..<2).flatMap { _ in client.encode(produce, version: 9) }
            )
        }
        let peak = try interleave(streams, to: broker)
        #expect(peak < 3 * Self.bufferBytes)
        #expect(streams.allSatisfy { $0.client.isOpen })
        let next: ProduceResponse = try Client(broker).askWorkers(
            ProduceRequest(builder.batch, to: "orders"),
            version: 9
        )
        #expect(next.topics.first?.partitions.first?.baseOffset == 24)
        #expect(broker.front.context.shared.bufferBudget.used == 0)
    }

    @Test(arguments: [(1_000_000, 30), (60_000, 100)])
    func aCrowdThatStopsSendingIsClosedAndOthersAreServed(length: Int, count: Int) throws {
        let broker = makeBroker()
        let start = Array(request(of: length).prefix(min(200_000, length - 1)))
        let patient = Client(broker, from: "10.0.0.2")
        try patient.send(Array(request(of: 100_000).prefix(90_000)))

        let silent = (0..<count).map { _ in Client(broker, from: "10.0.0.1") }
        for client in silent { try client.send(start) }
        let small: APIVersionsResponse = try Client(broker).ask(APIVersionsRequest(), version: 0)
        #expect(small.errorCode == KafkaErrorCode.none)
        let large = Client(broker)
        try interleave([(large, request(of: 1_000_000))], to: broker)
        let answer: APIVersionsResponse? = try large.answer(version: 0, correlation: 1)
        #expect(answer?.errorCode == KafkaErrorCode.none)
        for _ in 0..<1_000 {
            broker.pass(milliseconds: 100)
            for client in silent { client.settle() }
        }
        #expect(patient.isOpen)
        let shared = broker.front.context.shared
        #expect(shared.bufferBudget.used + shared.unclaimedBudget.used < Self.bufferBytes)
        #expect(broker.evictionCount == silent.count { !$0.isOpen })
    }

    @Test(arguments: [false, true]) func waitingInputIsDroppedOnlyByAFullNode(isFull: Bool) throws {
        let pools = MemoryPools(totalBytes: 128 << 20)
        pools.rebalance(residentBytes: isFull ? 128 << 20 : 0)
        let broker = makeBroker(pools: pools)
        let other = Client(broker, from: "10.0.0.2")
        let whole = request(of: 100_000)
        try other.send(Array(whole.prefix(60_000)))
        let flood = (0..<150).map { _ in Client(broker, from: "10.0.0.1") }
        for client in flood { try client.send(Array(request(of: 1_000_000).prefix(100_000))) }
        broker.pass(milliseconds: 50)
        #expect(flood.contains { !$0.isOpen } == isFull)
        #expect((broker.front.context.shared.unclaimedBudget.used < 3 * Self.bufferBytes) == isFull)
        #expect(other.isOpen)
    }

    @Test func aRequestThatCouldNeverFitEndsItsConnection() throws {
        let broker = makeBroker(pools: MemoryPools(totalBytes: 128 << 20))
        let client = Client(broker)
        let bytes = request(of: 20 << 20)
        try client.send(Array(bytes.prefix(15 << 20)))
        #expect(client.isOpen)
        try client.send(Array(bytes[(15 << 20)..<(17 << 20)]))
        #expect(!client.isOpen)
    }
}
