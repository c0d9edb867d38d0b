import MartletEnvironment
import MartletModel
import MartletNodeRuntime
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

struct SessionHandlerTests {
    private final class Session: ProtocolSession {
        var events: [String] = []
        var allowsHalfClosure = false
        var acceptsInput = true

        func channelOpened(_ channel: any SessionChannel) { events.append("opened") }
        func receive(_ bytes: UnsafeRawBufferPointer) { events.append("\(bytes.count) bytes") }
        func readCompleted() { events.append("read") }
        func channelBecameWritable() { events.append("writable") }
        func inputClosed() { events.append("input closed") }
        func channelClosed() { events.append("closed") }
    }

    private final class ReadCounter: ChannelOutboundHandler {
        typealias OutboundIn = IOData
        var count = 0

        func read(context: ChannelHandlerContext) { count += 1 }
    }

    private final class Flag: Sendable {
        let isSet = Atomic(false)
    }

    private let session = Session()
    private let reads = ReadCounter()
    private let channel = EmbeddedChannel()
    private let handler: SessionHandler

    init() throws {
        handler = SessionHandler(session)
        channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
        try channel.pipeline.syncOperations.addHandlers(reads, handler)
    }

    @Test func eventsArriveInOrderAndTheCloseOnlyOnce() throws {
        session.allowsHalfClosure = true
        try channel.writeInbound(ByteBuffer(string: "abc"))
        channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        _ = try channel.finish()
        #expect(session.events == ["opened", "3 bytes", "read", "input closed", "closed"])
        #expect(!handler.isWritable)
    }

    @Test func readingPausesUntilTheSessionAcceptsInput() {
        session.acceptsInput = false
        channel.read()
        handler.resumeReading()
        #expect(reads.count == 0)
        session.acceptsInput = true
        handler.resumeReading()
        handler.resumeReading()
        #expect(reads.count == 1)
    }

    @Test func aResetCompletesTheReadBeforeClosing() {
        channel.pipeline.fireErrorCaught(IOError(errnoCode: 104, reason: "reset"))
        #expect(session.events == ["opened", "read", "closed"])
    }

    @Test func aFileStaysOpenUntilItsRegionIsSent() throws {
        let closed = Flag()
        do {
            let file = SharedFile(descriptor: 1_000_000) { _ in
                closed.isSet.store(true, ordering: .relaxed)
            }
            handler.write(ByteSlice("head"))
            handler.write(FileBytes(leaving: 5, at: 10, of: file))
        }
        let wasClosedEarly = closed.isSet.load(ordering: .relaxed)
        handler.flush()
        let wasClosed = closed.isSet.load(ordering: .relaxed)
        #expect(!wasClosedEarly && wasClosed)
        #expect(try channel.readOutbound(as: ByteBuffer.self) == ByteBuffer(string: "head"))
        let region = try #require(try channel.readOutbound(as: FileRegion.self))
        #expect(region.readerIndex == 10 && region.endIndex == 15)
    }
}
