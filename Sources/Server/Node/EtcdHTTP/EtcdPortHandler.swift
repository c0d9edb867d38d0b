public import MartletEtcdFront
internal import MartletEtcdWire
internal import MartletNodeRuntime
internal import MartletSystemEnvironment
public import NIOCore
internal import NIOHTTP1

/// Detects from a connection's first bytes whether it speaks HTTP/2 or HTTP/1.
///
/// It then replaces itself with the handlers for that protocol, so it must be last in the pipeline.
public final class EtcdPortHandler: ChannelInboundHandler, RemovableChannelHandler {
    public typealias InboundIn = ByteBuffer
    public typealias InboundOut = ByteBuffer

    private static let checkInterval = TimeAmount.milliseconds(500)

    private let front: EtcdFront
    private let certificateName: () -> String?

    /// Gets the session of an HTTP/2 connection before it opens.
    public var prepareSession: (EtcdSession) -> Void = { _ in }
    private var received: ByteBuffer?
    private var charge: SilentConnection?
    private var timeout: Scheduled<Void>?

    /// `certificateName` returns the user name in the client's certificate, if the listener uses it.
    public init(
        _ front: EtcdFront,
        certificateName: @escaping () -> String? = { nil }
    ) {
        self.front = front
        self.certificateName = certificateName
    }

    public func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        RemoteHalfClosure.allow(on: channel)
        charge = SilentConnection(to: front)
        awaitInput(
            on: channel,
            for: .nanoseconds(Int64(MartletEtcdFront.Limits.silenceNanosecondsMax))
        )
    }

    public func handlerRemoved(context: ChannelHandlerContext) {
        timeout.take()?.cancel()
        charge = nil
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = received.setOrWriteImmutableBuffer(unwrapInboundIn(data))
        guard bytes > 0, let buffer = received else { return }
        let handlers: [any ChannelHandler]
        switch buffer.withUnsafeReadableBytes(HTTP2Connection.sniff) {
        case .undecided: return
        case .http2:
            let session = EtcdSession(front)
            prepareSession(session)
            handlers = [SessionHandler(session, certificateName: certificateName)]
        case .http1:
            handlers = HTTP1Handler.pipeline(
                front,
                certificateName: certificateName
            )
        }
        received = nil
        charge = nil
        let pipeline = context.pipeline.syncOperations
        do {
            try pipeline.addHandlers(handlers)
        } catch {
            return context.close(promise: nil)
        }
        context.fireChannelRead(wrapInboundOut(buffer))
        pipeline.removeHandler(context: context, promise: nil)
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event {
            RemoteHalfClosure.closeWhenFlushed(context.channel)
        }
        context.fireUserInboundEventTriggered(event)
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !RemoteHalfClosure.isEndOfInput(error) { context.close(promise: nil) }
    }

    private func awaitInput(on channel: any Channel, for patience: TimeAmount) {
        guard patience > .zero else { return channel.close(promise: nil) }
        if charge?.isEvicted == true, let connection = ConnectionTracker.connection(of: channel) {
            charge?.noteEviction()
            charge = nil
            return connection.close()
        }
        timeout = channel.eventLoop.assumeIsolated().scheduleTask(in: Self.checkInterval) {
            self.awaitInput(on: channel, for: patience - Self.checkInterval)
        }
    }
}
