import MartletSessionsNIO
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
    private lazy var pacer = InputPacer(
        on: loop,
        now: { .uptimeNanoseconds(UInt64(self.total * 1_000_000 / self.slice)) },
        pollCount: { self.polls },
        isCongested: { self.isCongested }
    )

    private var total: Int { clients.reduce(0) { $0 + $1.bytes.count } }

    @discardableResult
    private func send(_ bytes: [UInt8], isMultiplexed: Bool = true) throws -> Socket {
        let (channel, client, socket) = (EmbeddedChannel(loop: loop), Client(), Socket())
        let paced = PacedInputHandler(pacer, isMultiplexed: isMultiplexed)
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
        #expect(total == input.count && sockets.count { $0.readCount > 0 } == 1)
        try send([1])
        #expect(poll() == 1 + slice)
        #expect((0..<37).map { _ in poll() } == Array(repeating: slice, count: 37))
        #expect(zip(clients, sockets).allSatisfy { $0.bytes == input && $1.readCount == 1 })
        #expect(pacer.takeDelay() > .milliseconds(30))
    }

    @Test func theEndOfAConnectionFollowsItsInput() throws {
        for isMultiplexed in [true, true, true, false] {
            try send(slices(1), isMultiplexed: isMultiplexed)
        }
        channels[1].pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        for channel in channels[2...] { channel.pipeline.fireChannelInactive() }
        for _ in 0..<3 { poll() }
        #expect(
            clients.map(\.bytes.count) == [slice, slice, 0, slice] && clients[1].countAtEnd == slice
        )
    }

    @Test func inputSlowsDownWhileAnotherShardIsBehind() throws {
        isCongested = true
        try send(slices(2))
        #expect((0..<10).map { _ in poll() / slice } == [0, 0, 0, 0, 1, 0, 0, 0, 0, 1])
    }
}
