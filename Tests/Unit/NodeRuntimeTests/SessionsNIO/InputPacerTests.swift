import MartletController
import MartletNodeRuntime
import NIOCore
import NIOEmbedded
import Testing

/// A model loop on which 16 KiB of input take one millisecond, the length of a round.
final class InputPacerTests {
    private final class Client: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        var bytes: [UInt8] = []
        var countAtEnd: Int?

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            bytes += unwrapInboundIn(data).readableBytesView
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            countAtEnd = bytes.count
        }
    }

    private final class Socket: ChannelOutboundHandler {
        typealias OutboundIn = NIOAny
        var readCount = 0

        func read(context: ChannelHandlerContext) { readCount += 1 }
    }

    private let slice = 16 << 10
    private let loop = EmbeddedEventLoop()
    private var clients: [Client] = []
    private var channels: [EmbeddedChannel] = []
    private var polls: UInt64 = 0
    private var isCongested = false
    private let windows = WriteWindows()
    private lazy var pacer = InputPacer(
        on: loop,
        windows: windows,
        now: { .uptimeNanoseconds(UInt64(self.total * 1_000_000 / self.slice)) },
        pollCount: { self.polls },
        isCongested: { self.isCongested }
    )

    private var total: Int { clients.reduce(0) { $0 + $1.bytes.count } }

    @discardableResult
    private func send(
        _ bytes: [UInt8],
        isMultiplexed: Bool = true,
        tenant: UInt32? = nil
    ) throws -> Socket {
        let (channel, client, socket) = (EmbeddedChannel(loop: loop), Client(), Socket())
        let paced = PacedInputHandler(pacer, isMultiplexed: isMultiplexed)
        paced.tenant = { tenant.map { TenantID($0) } }
        try channel.pipeline.syncOperations.addHandlers(socket, paced, client)
        clients.append(client)
        channels.append(channel)
        channel.pipeline.fireChannelRead(ByteBuffer(bytes: bytes))
        channel.read()
        return socket
    }

    private func slices(_ count: Int) -> [UInt8] {
        Array((0..<count).map { [UInt8](repeating: UInt8($0), count: slice) }.joined())
    }

    /// Returns the bytes that are processed between this poll and the next.
    @discardableResult
    private func poll() -> Int {
        let before = total
        polls += 1
        loop.advanceTime(by: .milliseconds(2))
        return total - before
    }

    @Test func aFloodTakesOneRoundPerPollAndLightClientsGoFirst() throws {
        let input = slices(2)
        let sockets = try (0..<20).map { _ in try send(input) }
        loop.advanceTime(by: .milliseconds(20))
        #expect(total == 3 * input.count)
        #expect(sockets.count { $0.readCount > 0 } == 3)
        #expect(try send([1]).readCount == 1)
        #expect(poll() == 1 + slice)
        #expect((0..<33).map { _ in poll() } == Array(repeating: slice, count: 33))
        #expect(zip(clients, sockets).allSatisfy { $0.bytes == input && $1.readCount == 1 })
    }

    @Test func aWaitingPipelineStopsTheReadingOnlyWhenMoreArrives() throws {
        try send(slices(5))
        let socket = try send(slices(1), isMultiplexed: false)
        #expect(clients[1].bytes.isEmpty && socket.readCount == 1)
        channels[1].pipeline.fireChannelRead(ByteBuffer(bytes: [1]))
        channels[1].read()
        #expect(socket.readCount == 1)
        #expect(try send(slices(2), isMultiplexed: false).readCount == 0)
        for _ in 0..<5 { poll() }
        #expect(clients[1].bytes.count == slice + 1 && socket.readCount == 2)
    }

    @Test func tenantsShareTheTimeHoweverManyConnectionsTheyHave() throws {
        for _ in 0..<20 { try send(slices(2), tenant: 1) }
        for _ in 0..<5 { poll() }
        try send(slices(3), tenant: 2)
        let progress = (0..<5).map { _ in
            poll()
            return clients[20].bytes.count / slice
        }
        #expect(progress == [1, 1, 2, 2, 3])
    }

    @Test func lightClientsDoNotStarveHeavyOnes() throws {
        for count in [5, 1] { try send(slices(count)) }
        for _ in 0..<40 { try send(Array(repeating: 0, count: slice / 8)) }
        for _ in 0..<2 { poll() }
        #expect(clients[1].bytes.count == slice)
    }

    @Test func aFullWindowHoldsOnlyItsTenantsHeavyInput() throws {
        let writes = (0..<256).map { _ in windows.begin(for: TenantID(1)) }
        for tenant: UInt32 in [2, 1, 2] { try send(slices(1), tenant: tenant) }
        try send([1], tenant: 1)
        for _ in 0..<5 { poll() }
        #expect(clients.map(\.bytes.count) == [slice, 0, slice, 1])
        windows.end(writes[0], latency: nil)
        #expect(poll() == slice)
    }

    @Test func lightClientsThatKeepAWindowFullDoNotStarveHeavyOnes() throws {
        for _ in 0..<1_024 { _ = windows.begin(for: TenantID(1)) }
        try send(slices(3), tenant: 1)
        for _ in 0..<10 {
            poll()
            try send(Array(repeating: 0, count: slice / 8), tenant: 1)
        }
        #expect(clients[0].bytes.count == slice)
    }

    @Test func theEndOfAConnectionFollowsItsInput() throws {
        try send(slices(5))
        for isMultiplexed in [true, true, false] {
            try send(slices(1), isMultiplexed: isMultiplexed)
        }
        channels[1].pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        for channel in channels[2...] { channel.pipeline.fireChannelInactive() }
        for _ in 0..<3 { poll() }
        #expect(
            clients.map(\.bytes.count) == [5 * slice, slice, 0, slice]
                && clients[1].countAtEnd == slice
        )
    }

    @Test func inputSlowsDownWhileAnotherShardIsBehind() throws {
        isCongested = true
        try send(slices(2))
        #expect((0..<10).map { _ in poll() / slice } == [0, 0, 0, 0, 1, 0, 0, 0, 0, 1])
    }
}
