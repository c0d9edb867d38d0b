internal import NIOCore

/// Avoids a faulty assertion of SwiftNIO 2.101 on channels that allow remote half closure.
///
/// At the end of input, NIO fires `channelReadComplete`, and then asserts that the channel is still open.
/// It is not if a handler flushes to a peer that has gone. This handler postpones each such event that
/// may be the last one. Builds without assertions do not need it.
final class EndOfInputGuard: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// After a read that does not fill its buffer, NIO completes the reads without looking for their end.
    private var wasShortRead = false
    private var isPostponed = false

    private static var areAssertionsOn: Bool {
        var isEvaluated = false
        func evaluate() -> Bool {
            isEvaluated = true
            return true
        }
        assert(evaluate())
        return isEvaluated
    }

    /// Puts the handler next to the socket, if assertions are on and it is not there yet.
    static func install(on channel: any Channel) {
        guard areAssertionsOn, channel is any SocketOptionProvider else { return }
        let pipeline = channel.pipeline.syncOperations
        guard (try? pipeline.context(handlerType: Self.self)) == nil else { return }
        // This fails only if the channel is already closed.
        try? pipeline.addHandler(EndOfInputGuard(), position: .first)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        wasShortRead = unwrapInboundIn(data).writableBytes > 0
        context.fireChannelRead(data)
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        isPostponed = true
        guard !wasShortRead else { return completeReads(context) }
        context.eventLoop.assumeIsolated().execute { self.completeReads(context) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        completeReads(context)
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        completeReads(context)
        context.fireChannelInactive()
    }

    private func completeReads(_ context: ChannelHandlerContext) {
        guard isPostponed else { return }
        (isPostponed, wasShortRead) = (false, false)
        context.fireChannelReadComplete()
    }
}
