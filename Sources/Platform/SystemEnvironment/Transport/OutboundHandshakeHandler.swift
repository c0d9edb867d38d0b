internal import MartletHost
internal import MartletModel
internal import MartletPeerWire
internal import NIOCore

/// The dialled connection's handler: says hello, checks the answer, then pings.
///
/// Frames go out by the link; what comes back is nothing but the peer's answers to pings.
final class OutboundHandshakeHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State {
        /// Becomes `open` with an answer that fits, or `closed`.
        case awaitingAnswer(deadline: Scheduled<Void>)

        /// Becomes `closed` when the peer is silent or leaves.
        case open(answer: PeerHello, pings: RepeatedTask)

        case closed
    }

    private let hello: PeerHello
    private let link: PeerLink
    private let timings: PeerTimings

    /// Returns why the peer's certificate does not belong to the member that was dialled, or nil.
    private let certificateMismatch: () -> String?
    private var state = State.closed
    private var assembler = FrameAssembler()
    private var lastHeard = NIODeadline.now()

    /// When a ping was sent that is not answered yet.
    private var pingedAt: NIODeadline?
    private var reason = "the peer closed the connection"

    init(
        hello: PeerHello,
        link: PeerLink,
        timings: PeerTimings,
        certificateMismatch: @escaping () -> String?
    ) {
        self.certificateMismatch = certificateMismatch
        self.hello = hello
        self.link = link
        self.timings = timings
    }

    func channelActive(context: ChannelHandlerContext) {
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        let deadline = context.eventLoop.scheduleTask(in: timings.hello) {
            let (greeter, context) = bound.value
            greeter.close(context, "timed out waiting for the peer handshake")
        }
        state = .awaitingAnswer(deadline: deadline)
        link.dialled(context.channel)
        let bytes = ByteBuffer(bytes: hello.encoded.array)
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .awaitingAnswer(let deadline):
            var bytes = unwrapInboundIn(data).readableBytesView
            receiveAnswer(in: &bytes, context, deadline)
        case .open:
            lastHeard = .now()
            if let pingedAt { link.pinged(lastHeard - pingedAt) }
            pingedAt = nil
        case .closed:
            return
        }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        // The peer's side took bytes: a sign of life, too.
        lastHeard = .now()
        if case .open = state, context.channel.isWritable { link.flush() }
        context.fireChannelWritabilityChanged()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        close(context, NetworkErrorText.sentence(of: error))
    }

    func channelInactive(context: ChannelHandlerContext) {
        stopTimers()
        state = .closed
        link.closed(reason)
        context.fireChannelInactive()
    }

    private func receiveAnswer(
        in bytes: inout ByteBufferView,
        _ context: ChannelHandlerContext,
        _ deadline: Scheduled<Void>
    ) {
        let answer: PeerHello
        do throws(PeerRefusal) {
            guard let received = try assembler.hello(from: &bytes) else { return }
            answer = received
            // This comes first, because the verdict "removed" stops the node.
            if let mismatch = certificateMismatch() { return close(context, mismatch) }
            try answer.check(
                cluster: hello.cluster,
                own: hello.source,
                dialled: hello.target,
                speaking: link.versions
            )
        } catch {
            if case .removedNode(_, let peer) = error {
                var rest = ByteBuffer(bytes)
                let directory = rest.readInteger(endianness: .little, as: UInt64.self)
                guard link.acceptRemoval(by: peer, in: directory.map { Incarnation($0) }) else {
                    return close(context, "it belongs to another cluster with the same node names")
                }
            }
            return close(context, "\(error)")
        }
        deadline.cancel()
        lastHeard = .now()
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        let pings = context.eventLoop.scheduleRepeatedTask(
            initialDelay: timings.ping,
            delay: timings.ping
        ) { _ in
            let (greeter, context) = bound.value
            greeter.ping(context)
        }
        state = .open(answer: answer, pings: pings)
        link.opened(context.channel, offer: LaneOffer(bytes))
    }

    private func ping(_ context: ChannelHandlerContext) {
        if case .open(let answer, _) = state,
            let refusal = answer.versionRefusal(speaking: link.versions)
        {
            return close(context, "\(refusal)")
        }
        guard NIODeadline.now() - lastHeard < timings.silence else {
            return close(context, "timed out waiting for a ping response")
        }
        pingedAt = pingedAt ?? .now()
        context.writeAndFlush(wrapOutboundOut(.ping), promise: nil)
    }

    /// The first reason stays the reason.
    private func close(_ context: ChannelHandlerContext, _ reason: String) {
        if case .closed = state { return }
        stopTimers()
        state = .closed
        self.reason = reason
        context.close(promise: nil)
    }

    private func stopTimers() {
        switch state {
        case .awaitingAnswer(let deadline): deadline.cancel()
        case .open(_, let pings): pings.cancel()
        case .closed: break
        }
    }
}
