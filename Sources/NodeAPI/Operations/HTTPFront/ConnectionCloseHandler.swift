internal import MartletSystemEnvironment
internal import NIOCore

/// Closes a connection that is silent for too long, or whose last response has been written.
///
/// Closing a socket with unread input sends a reset, which can discard a response that the client has
/// not read yet. So after the last response this handler closes only the output, and discards input
/// until the client closes or `HTTPLimits.lingerTimeout` passes (RFC 9112, section 9.6).
final class ConnectionCloseHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State {
        case awaitingFirstByte
        case open

        /// The last response is being written.
        case flushing

        /// The output is closed, and the client has yet to close its own.
        case lingering
    }

    private let limits: HTTPLimits
    private var state = State.awaitingFirstByte
    private(set) var isInputClosed = false
    private var timeout: Scheduled<Void>?

    init(limits: HTTPLimits) { self.limits = limits }

    private var isClosing: Bool { state == .flushing || state == .lingering }

    func handlerAdded(context: ChannelHandlerContext) {
        RemoteHalfClosure.allow(on: context.channel)
        close(context, after: limits.firstByteTimeout)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timeout?.cancel()
        timeout = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if state == .awaitingFirstByte {
            state = .open
            timeout?.cancel()
        }
        if !isClosing { context.fireChannelRead(data) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        // The handlers behind this one have stopped asking for input.
        if isClosing { context.read() }
        context.fireChannelReadComplete()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { return context.close(promise: nil) }
        if event as? ChannelEvent == .inputClosed {
            isInputClosed = true
            if state == .lingering { return context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // The socket or TLS failed, so no response can be delivered.
        if !RemoteHalfClosure.isEndOfInput(error) { context.close(promise: nil) }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard mode == .output else { return context.close(mode: mode, promise: promise) }
        defer { promise?.succeed() }
        guard !isClosing else { return }
        state = .flushing
        close(context, after: limits.lingerTimeout)
        context.read()
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated().whenComplete { _ in
            // Closing from within the socket's flush would drop the TLS `close_notify`.
            context.eventLoop.assumeIsolated().execute {
                self.state = .lingering
                context.close(mode: self.isInputClosed ? .all : .output, promise: nil)
            }
        }
    }

    private func close(_ context: ChannelHandlerContext, after delay: TimeAmount) {
        timeout?.cancel()
        timeout = context.eventLoop.assumeIsolated().scheduleTask(in: delay) {
            context.close(promise: nil)
        }
    }
}
