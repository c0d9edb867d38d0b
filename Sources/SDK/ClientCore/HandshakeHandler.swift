internal import NIOCore

/// Checks that the first bytes from the server belong to the expected protocol, and passes them on.
///
/// A TCP connection proves little: TLS errors and wrong ports show only once the server responds.
final class HandshakeHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    typealias Failure = ConnectionFailure.Reason

    /// How many bytes are checked: the size of an HTTP/2 frame header.
    static let prefixBytes = 9

    private let timeout: TimeAmount
    private let handshake: Endpoint.Handshake
    private var prefix: [UInt8] = []
    private var deadline: Scheduled<Void>?
    private var isFinished = false
    private var failure: Failure?
    private var waiter: ((Failure?) -> Void)?

    init(timeout: TimeAmount, _ handshake: Endpoint.Handshake) {
        self.timeout = timeout
        self.handshake = handshake
    }

    /// Calls `waiter` once, when the handshake has finished, with nil for success.
    func wait(_ waiter: @escaping (Failure?) -> Void) {
        if isFinished { waiter(failure) } else { self.waiter = waiter }
    }

    func channelActive(context: ChannelHandlerContext) {
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        deadline = context.eventLoop.scheduleTask(in: timeout) {
            bound.value.finish(.timedOut)
        }
        if !handshake.greeting.isEmpty {
            let greeting = ByteBuffer(bytes: handshake.greeting)
            context.writeAndFlush(wrapOutboundOut(greeting), promise: nil)
        }
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if !isFinished {
            prefix += unwrapInboundIn(data).readableBytesView.prefix(
                Self.prefixBytes - prefix.count
            )
            if prefix.count == Self.prefixBytes {
                finish(handshake.accepts(prefix) ? nil : .unexpectedResponse)
            }
        }
        context.fireChannelRead(data)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !isFinished { finish(Failure(channelError: error)) }
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        finish(.closed)
        context.fireChannelInactive()
    }

    /// Ends the handshake, unless it has ended already.
    func finish(_ result: Failure?) {
        guard !isFinished else { return }
        isFinished = true
        failure = result
        deadline?.cancel()
        deadline = nil
        waiter?(result)
        waiter = nil
    }
}
