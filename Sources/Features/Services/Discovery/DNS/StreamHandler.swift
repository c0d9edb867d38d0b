internal import NIOCore

/// Answers the queries of a TCP connection in order (RFC 7766).
///
/// It reads no more while a response is pending, so a connection holds at most one response.
final class StreamHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let server: DNSServer
    private var received = ByteBuffer()
    private var isResponding = false
    private var hasDeferredRead = false
    private var isInputClosed = false
    private var timeout: Scheduled<Void>?

    init(server: DNSServer) { self.server = server }

    func handlerAdded(context: ChannelHandlerContext) { restartTimeout(context) }

    func handlerRemoved(context: ChannelHandlerContext) { timeout?.cancel() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        received.writeImmutableBuffer(unwrapInboundIn(data))
        answerNext(context)
    }

    func read(context: ChannelHandlerContext) {
        if isResponding { hasDeferredRead = true } else { context.read() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event as? ChannelEvent == .inputClosed else { return }
        isInputClosed = true
        answerNext(context)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func answerNext(_ context: ChannelHandlerContext) {
        guard !isResponding else { return }
        let length = received.getInteger(at: received.readerIndex, as: UInt16.self) ?? 0
        guard length <= DiscoveryLimits.queryBytesMax else {
            server.noteDropped()
            return context.close(promise: nil)
        }
        guard let query = received.readLengthPrefixedSlice(as: UInt16.self) else {
            return awaitInput(context)
        }
        let (loop, channel) = (context.eventLoop, context.channel)
        let written = loop.makePromise(of: Void.self)
        isResponding = true
        written.futureResult.assumeIsolated().whenComplete { [self] result in
            guard case .success = result else { return channel.close(promise: nil) }
            isResponding = false
            restartTimeout(context)
            answerNext(context)
        }
        let isStarted = server.answer(message: Array(query.readableBytesView)) { response in
            var framed = ByteBuffer(integer: UInt16(response.count))
            framed.writeBytes(response)
            channel.writeAndFlush(framed, promise: written)
        }
        if !isStarted { written.fail(CancellationError()) }
    }

    private func awaitInput(_ context: ChannelHandlerContext) {
        guard !isInputClosed else { return context.close(promise: nil) }
        received.discardReadBytes()
        if hasDeferredRead {
            hasDeferredRead = false
            context.read()
        }
    }

    /// Only a completed exchange restarts it, so sending a byte at a time does not keep a connection.
    private func restartTimeout(_ context: ChannelHandlerContext) {
        timeout?.cancel()
        timeout = context.eventLoop.scheduleTask(in: .seconds(DiscoveryLimits.dnsIdleSeconds)) {
            [channel = context.channel] in channel.close(promise: nil)
        }
    }
}
