internal import DequeModule
public import MartletController
public import NIOCore

/// Passes on a client's input when its ``InputPacer`` allows it; it precedes TLS in the pipeline.
///
/// It holds one small read and one burst of reads at most, and the rest stays in the socket.
public final class PacedInputHandler: ChannelDuplexHandler {
    public typealias InboundIn = ByteBuffer
    public typealias InboundOut = ByteBuffer
    public typealias OutboundIn = NIOAny

    /// One HTTP/2 frame, or about 50 small puts.
    private static let sliceBytes = 16 << 10

    /// A pipeline of a hundred small commands, whose client usually waits for the responses.
    private static let pipelineBytesMax = 16 << 10

    /// Returns the tenant that pays for the input, or nil if the client has not logged in.
    public var tenant: () -> TenantID? = { nil }

    private let pacer: InputPacer
    private let isMultiplexed: Bool
    private var context: ChannelHandlerContext?
    private var waiting: Deque<ByteBuffer> = []
    private var isReadHeld = false
    private var isEndHeld = false
    private var isFlushing = false

    /// A protocol `isMultiplexed` if it starts all requests that it receives, and a reset cancels them.
    ///
    /// Its waiting input is passed on in slices, and a long backlog is discarded when the connection breaks.
    public init(_ pacer: InputPacer, isMultiplexed: Bool) {
        self.pacer = pacer
        self.isMultiplexed = isMultiplexed
    }

    /// Whether input has been read from the socket and not passed on yet.
    public var holdsInput: Bool { !waiting.isEmpty }

    public func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    public func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer = unwrapInboundIn(data)
        guard waiting.isEmpty else { return waiting.append(buffer) }
        let byteCount = buffer.readableBytes
        if pacer.admits(byteCount: byteCount, isDivisible: isDivisible(buffer), of: tenant()) {
            pacer.charge { context.fireChannelRead(data) }
        } else {
            waiting.append(buffer)
            pacer.enqueue(self, byteCount: byteCount)
        }
    }

    public func channelReadComplete(context: ChannelHandlerContext) {
        pacer.charge { context.fireChannelReadComplete() }
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event, !waiting.isEmpty {
            isEndHeld = true
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        deliverRest()
        context.fireErrorCaught(error)
    }

    public func channelInactive(context: ChannelHandlerContext) {
        deliverRest()
        context.fireChannelInactive()
    }

    /// A read during a flush follows a failed write, and is the last chance to get what has arrived.
    public func read(context: ChannelHandlerContext) {
        // Pausing a socket and resuming it takes two system calls, which one small read is not worth.
        let smallBytesMax = isMultiplexed ? InputPacer.lightBytesMax : Self.pipelineBytesMax
        let isSmall = waiting.count == 1 && waiting[0].readableBytes <= smallBytesMax
        if waiting.isEmpty || isSmall || isFlushing { context.read() } else { isReadHeld = true }
    }

    public func flush(context: ChannelHandlerContext) {
        let wasFlushing = isFlushing
        isFlushing = !isMultiplexed
        context.flush()
        isFlushing = wasFlushing
    }

    /// Passes on the oldest input, and returns whether more is waiting.
    func deliverSlice() -> Bool {
        guard let context, !waiting.isEmpty else { return false }
        let slice = isDivisible(waiting[0]) ? waiting[0].readSlice(length: Self.sliceBytes) : nil
        let input = slice ?? waiting.removeFirst()
        context.fireChannelRead(wrapInboundOut(input))
        context.fireChannelReadComplete()
        guard waiting.isEmpty else { return true }
        if isEndHeld {
            isEndHeld = false
            context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        } else if isReadHeld {
            isReadHeld = false
            // The request starts at the session, which may have paused meanwhile.
            context.channel.read()
        }
        return false
    }

    private func isDivisible(_ buffer: ByteBuffer) -> Bool {
        isMultiplexed && buffer.readableBytes > Self.sliceBytes
    }

    private func deliverRest() {
        isReadHeld = false
        if isMultiplexed, waiting.reduce(0, { $0 + $1.readableBytes }) > InputPacer.lightBytesMax {
            waiting = []
        }
        while deliverSlice() {}
    }
}
