internal import NIOCore

/// Passes data through the TLS handler about one record at a time.
///
/// That handler's buffers grow to its largest flush and its largest burst of reads, and never shrink.
/// This handler goes before it, and a ``Writer`` after it.
final class TLSBufferLimiter: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private static let pieceBytes = 16 << 10

    /// The header and the tag of the record that each write becomes.
    private static let recordOverheadBytes = 32

    /// Whether a flush only empties the TLS handler, and need not cost a system call.
    private var holdsFlushes = false
    private var undeliveredBytes = 0

    /// Input that has not been passed on; a session's failed write can bring other events meanwhile.
    private var pending: ByteBuffer?

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        pending.setOrWriteImmutableBuffer(unwrapInboundIn(data))
        passPending(context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        passPending(context)
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        passPending(context)
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        passPending(context)
        if undeliveredBytes > 0 { channelReadComplete(context: context) }
        context.fireChannelInactive()
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        undeliveredBytes = 0
        context.fireChannelReadComplete()
    }

    func flush(context: ChannelHandlerContext) { if !holdsFlushes { context.flush() } }

    private func passPending(_ context: ChannelHandlerContext) {
        while let available = pending?.readableBytes, available > 0 {
            let count = min(available, Self.pieceBytes - undeliveredBytes)
            guard count > 0, let piece = pending?.readSlice(length: count) else {
                channelReadComplete(context: context)
                continue
            }
            undeliveredBytes += count
            context.fireChannelRead(wrapInboundOut(piece))
        }
        pending = nil
    }

    /// Has the TLS handler encrypt each piece before it gets the next.
    final class Writer: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        private let limiter: TLSBufferLimiter
        private var unflushedBytes = 0

        init(_ limiter: TLSBufferLimiter) { self.limiter = limiter }

        /// The last piece stays in the TLS handler, which passes a flush on only if it has data.
        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            var rest = unwrapOutboundIn(data)
            guard rest.readableBytes > 0 else { return context.write(data, promise: promise) }
            while rest.readableBytes > 0,
                let piece = rest.readSlice(
                    length: min(rest.readableBytes, pieceBytes - recordOverheadBytes)
                )
            {
                let recordBytes = piece.readableBytes + recordOverheadBytes
                if unflushedBytes + recordBytes > pieceBytes {
                    limiter.holdsFlushes = true
                    flush(context: context)
                    limiter.holdsFlushes = false
                }
                unflushedBytes += recordBytes
                context.write(
                    wrapOutboundOut(piece),
                    promise: rest.readableBytes > 0 ? nil : promise
                )
            }
        }

        func flush(context: ChannelHandlerContext) {
            unflushedBytes = 0
            context.flush()
        }
    }
}
