internal import MartletBytes
internal import MartletKafkaWire
internal import NIOCore

/// One connection's requests, on its event loop; a node answers them in their order.
final class KafkaSession: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    typealias Answer = Result<ByteSlice, KafkaClientError>

    private struct Call {
        let correlationID: Int32
        let deadline: Scheduled<Void>
        let answer: @Sendable (Answer) -> Void
    }

    /// Where a request's frame has its correlation number: behind size, key and version.
    private static let correlationPosition = 8

    private var calls = CircularBuffer<Call>()
    private var lastCorrelationID: Int32 = 0
    private var received = ByteBuffer()
    private var context: ChannelHandlerContext?

    private let opening: (frame: [ByteSlice], timeout: TimeAmount)?
    private let openingResponse = AsyncStream.makeStream(of: Answer.self)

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

    /// Sends a request's frame; `answer` hears once what came of it, without the frame's length.
    func send(
        _ frame: [ByteSlice],
        timeout: TimeAmount,
        answer: @escaping @Sendable (Answer) -> Void
    ) {
        guard let context, context.channel.isActive else {
            return answer(.failure(.unreachable("the connection is closed")))
        }
        lastCorrelationID &+= 1
        var buffer = context.channel.allocator.buffer(capacity: frame.reduce(0) { $0 + $1.count })
        for slice in frame { slice.withUnsafeBytes { _ = buffer.writeBytes($0) } }
        buffer.setInteger(lastCorrelationID, at: Self.correlationPosition)
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        // Answers come in order: behind one that does not come, none will.
        let deadline = context.eventLoop.scheduleTask(in: timeout) { bound.value.end(.timedOut) }
        calls.append(Call(correlationID: lastCorrelationID, deadline: deadline, answer: answer))
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }

    private func end(_ error: KafkaClientError) {
        let left = calls
        calls.removeAll()
        for call in left {
            call.deadline.cancel()
            call.answer(.failure(error))
        }
        context?.close(promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        if received.readableBytes == 0 { received = bytes } else { received.writeBuffer(&bytes) }
        while let length = received.getInteger(at: received.readerIndex, as: Int32.self) {
            guard (4...MartletKafkaWire.Limits.frameBytesMax).contains(Int(length)) else {
                return end(.invalidResponse("invalid frame size \(length)"))
            }
            guard received.readableBytes >= 4 + Int(length) else {
                return received.reserveCapacity(4 + Int(length))
            }
            received.moveReaderIndex(forwardBy: 4)
            take(received.readBytes(length: Int(length)) ?? [])
        }
        received.discardReadBytes()
    }

    private func take(_ frame: [UInt8]) {
        let correlationID = frame.prefix(4).reduce(into: Int32(0)) { $0 = $0 << 8 | Int32($1) }
        guard let call = calls.first, call.correlationID == correlationID else {
            return end(.invalidResponse("unexpected correlation ID"))
        }
        calls.removeFirst()
        call.deadline.cancel()
        call.answer(.success(ByteSlice(frame)))
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        end(.connectionLost)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}
