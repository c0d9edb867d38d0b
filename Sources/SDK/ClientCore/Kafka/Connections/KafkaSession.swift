internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore

/// One connection's requests, on its event loop; a broker responds to them in order.
///
/// Requests are held back while the broker throttles the connection (KIP-219) and while the
/// connection re-authenticates (KIP-368).
final class KafkaSession: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    typealias Answer = Result<ByteSlice, KafkaClientError>

    private struct Request {
        let frame: [ByteSlice]
        let timeout: TimeAmount
        let answer: @Sendable (Answer) -> Void
    }

    private struct Call {
        let correlationID: Int32
        var deadline: NIODeadline
        var timer: Scheduled<Void>
        let answer: @Sendable (Answer) -> Void
    }

    /// Where a request's frame has its correlation number: behind size, key and version.
    private static let correlationPosition = 8

    /// The most memory that a response's size field reserves before the bytes have arrived.
    private static let reservedBytesMax = 64 << 20

    private var calls = CircularBuffer<Call>()
    private var held = CircularBuffer<Request>()
    private var lastCorrelationID: Int32 = 0
    private var context: ChannelHandlerContext?
    private var isLoggingIn = false
    private var throttling: (end: NIODeadline, timer: Scheduled<Void>)?

    /// The bytes received so far of a size field, or of the frame once `frameSize` is known.
    private var received: [UInt8] = []
    private var frameSize: Int?

    private let opening: (frame: [ByteSlice], timeout: TimeAmount)?
    private let openingResponse = AsyncStream.makeStream(of: Answer.self)

    /// Called before requests fail; a TLS channel stays active for a while after that.
    var onEnd: () -> Void = {}

    /// `opening` is a request to send as soon as the TCP connection exists.
    init(opening: (frame: [ByteSlice], timeout: TimeAmount)? = nil) { self.opening = opening }

    /// Yields the response to the opening request.
    var openingAnswer: AsyncStream<Answer> { openingResponse.stream }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func channelActive(context: ChannelHandlerContext) {
        if let opening {
            let continuation = openingResponse.continuation
            send(opening.frame, timeout: opening.timeout) { continuation.yield($0) }
        }
        context.fireChannelActive()
    }

    /// Sends a request's frame, and calls `answer` once with the response, without its size field.
    ///
    /// The timeout starts when the request is written. Login requests are never held back.
    func send(
        _ frame: [ByteSlice],
        timeout: TimeAmount,
        isLogin: Bool = false,
        answer: @escaping @Sendable (Answer) -> Void
    ) {
        let request = Request(frame: frame, timeout: timeout, answer: answer)
        if isHolding, !isLogin, context != nil { held.append(request) } else { write(request) }
    }

    /// Holds back all other requests from the start of a re-authentication to its end.
    func setLoggingIn(_ isLoggingIn: Bool) {
        self.isLoggingIn = isLoggingIn
        writeHeld()
    }

    /// Holds back requests for `duration`, and gives those in flight that much longer.
    func throttle(for duration: TimeAmount) {
        guard let loop = context?.eventLoop else { return }
        let end = loop.now + duration
        let added = end - max(loop.now, throttling?.end ?? .distantPast)
        guard added > .zero else { return }
        for index in calls.indices {
            let deadline = calls[index].deadline + added
            calls[index].timer.cancel()
            calls[index].deadline = deadline
            calls[index].timer = timeOut(at: deadline, on: loop)
        }
        throttling?.timer.cancel()
        let bound = NIOLoopBound(self, eventLoop: loop)
        let timer = loop.scheduleTask(deadline: end) {
            bound.value.throttling = nil
            bound.value.writeHeld()
        }
        throttling = (end, timer)
    }

    private var isHolding: Bool { isLoggingIn || throttling != nil }

    private func writeHeld() {
        while !isHolding, let request = held.popFirst() { write(request) }
    }

    private func write(_ request: Request) {
        guard let context, context.channel.isActive else {
            return request.answer(.failure(.unreachable("the connection is closed")))
        }
        lastCorrelationID &+= 1
        let size = request.frame.reduce(0) { $0 + $1.count }
        var buffer = context.channel.allocator.buffer(capacity: size)
        for slice in request.frame { slice.withUnsafeBytes { _ = buffer.writeBytes($0) } }
        buffer.setInteger(lastCorrelationID, at: Self.correlationPosition)
        let deadline = context.eventLoop.now + request.timeout
        calls.append(
            Call(
                correlationID: lastCorrelationID,
                deadline: deadline,
                timer: timeOut(at: deadline, on: context.eventLoop),
                answer: request.answer
            )
        )
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }

    /// Responses come in order, so a missing one ends the connection.
    private func timeOut(at deadline: NIODeadline, on loop: any EventLoop) -> Scheduled<Void> {
        let bound = NIOLoopBound(self, eventLoop: loop)
        return loop.scheduleTask(deadline: deadline) { bound.value.end(.timedOut) }
    }

    /// Fails all requests and closes the connection.
    func end(_ error: KafkaClientError) {
        onEnd()
        let (sent, unsent, context) = (calls, held, context)
        calls.removeAll()
        held.removeAll()
        self.context = nil
        throttling?.timer.cancel()
        throttling = nil
        for call in sent {
            call.timer.cancel()
            call.answer(.failure(error))
        }
        for request in unsent { request.answer(.failure(.unreachable("the connection is closed"))) }
        context?.close(promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data).readableBytesView[...]
        while !bytes.isEmpty, self.context != nil {
            let wanted = frameSize ?? 4
            let count = min(bytes.count, wanted - received.count)
            received.append(contentsOf: bytes.prefix(count))
            bytes = bytes.dropFirst(count)
            guard received.count == wanted else { return }
            let complete = received
            received = []
            if frameSize.take() == nil {
                expect(Int(Self.number(in: complete)))
            } else {
                take(complete)
            }
        }
    }

    private func expect(_ size: Int) {
        guard (4...MartletKafkaWire.Limits.frameBytesMax).contains(size) else {
            return end(.invalidResponse("invalid frame size \(size)"))
        }
        frameSize = size
        received.reserveCapacity(min(size, Self.reservedBytesMax))
    }

    private func take(_ frame: [UInt8]) {
        guard let call = calls.first, call.correlationID == Self.number(in: frame) else {
            return end(.invalidResponse("unexpected correlation ID"))
        }
        calls.removeFirst()
        call.timer.cancel()
        call.answer(.success(ByteSlice(frame)))
    }

    private static func number(in bytes: [UInt8]) -> Int32 {
        bytes.prefix(4).reduce(into: Int32(0)) { $0 = $0 << 8 | Int32($1) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        end(.connectionLost)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { end(.connectionLost) }
}
