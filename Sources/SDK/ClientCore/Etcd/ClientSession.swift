internal import MartletEtcdWire
internal import MartletModel
internal import NIOCore

/// One connection's calls, on its event loop.
final class ClientSession: ChannelInboundHandler, ChannelOutboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Answer: Sendable {
        case message(ByteSlice, StreamID)
        case idle(StreamID)
        case overflow
        case failed(ClientError)
    }

    enum Kind: Sendable, Equatable {
        case unary(timeout: Duration)

        /// While too many messages of such streams are waiting, the connection is not read.
        case blockingStream

        /// A stream that is cancelled when too many of its messages are waiting, and reports silence.
        case resumableStream(idleInterval: Duration)
    }

    typealias Answers = AsyncStream<Answer>.Continuation

    private struct Call {
        var reader: GRPCMessageReader
        var answers: Answers
        var kind: Kind

        /// The deadline of a unary call, or the next idle check of a resumable stream.
        var timer: Scheduled<Void>?

        /// The answers of a stream that its reader has not taken yet.
        var heldCount = 0
        var heldBytes = 0
        var hasRecentMessage = false
    }

    /// A list of everything in one answer may be large; etcd's own clients set no limit.
    private static let messageBytesMax = 1 << 30

    /// Messages of streams that wait to be taken before nothing more is read: a snapshot of any size
    /// is written to a slow disk in little memory.
    private static let heldBytesMax = 4 << 20

    /// The bytes of one resumable stream that may wait for its reader.
    private static let resumableBytesMax = 4 << 20

    /// What a waiting message costs in addition to its bytes.
    private static let messageOverheadBytes = 64

    /// How many messages may wait regardless of their size, so that a reopened watch gets past its
    /// creation and the revision that it repeats.
    private static let resumableMessagesMin = 3

    /// Leaves room for unary calls among the 4,096 streams that a node allows per connection.
    private static let resumableStreamsMax = 2_048

    private let authority: ByteSlice
    private let http = HTTP2Connection(role: .client)
    private var calls: [UInt32: Call] = [:]
    private var context: ChannelHandlerContext?
    private var heldBytes = 0
    private var isReadHeldBack = false
    private var resumableCount = 0
    private var isDraining = false

    /// What every request says besides: which keyspace it is about.
    private let fields: [HeaderField]

    /// By which the server knows the user; none until somebody has logged in.
    var token: ByteSlice?

    private let authorization: [HeaderField]

    init(authority: String, keyspace: String? = nil, bearer: ClientAccess.BearerToken? = nil) {
        authorization =
            bearer.map { [HeaderField("authorization", ByteSlice("Bearer " + $0.text))] } ?? []
        self.authority = ByteSlice(authority)
        fields = keyspace.map { [HeaderField("martlet-keyspace", ByteSlice($0))] } ?? []
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func channelActive(context: ChannelHandlerContext) {
        flush()
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        failAll(.connectionLost)
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let milliseconds = NIODeadline.now().uptimeNanoseconds / 1_000_000
        unwrapInboundIn(data).withUnsafeReadableBytes {
            http.receive($0, atMilliseconds: milliseconds, into: self)
        }
        flush()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func read(context: ChannelHandlerContext) {
        guard heldBytes < Self.heldBytesMax else {
            isReadHeldBack = true
            return
        }
        context.read()
    }

    /// Records that a stream's reader has taken an answer of `count` bytes.
    func taken(_ count: Int, of stream: StreamID) {
        guard let kind = calls[stream.rawValue]?.kind else { return }
        calls[stream.rawValue]?.heldCount -= 1
        calls[stream.rawValue]?.heldBytes -= count
        if kind == .blockingStream { release(count) }
    }

    func send(_ message: ByteSlice, on stream: StreamID) {
        http.sendMessage(stream, message)
        flush()
    }

    /// Ends all streams, and closes the connection once the unary calls have ended.
    func drain() {
        isDraining = true
        for (id, call) in calls {
            if case .unary = call.kind { continue }
            http.reset(StreamID(id), .cancel)
            finish(StreamID(id), .connectionLost)
        }
        flush()
    }

    private func release(_ count: Int) {
        heldBytes -= count
        guard isReadHeldBack, heldBytes < Self.heldBytesMax else { return }
        isReadHeldBack = false
        context?.read()
    }

    /// Nobody takes the answers any longer.
    private func abandon(_ stream: StreamID) {
        guard calls[stream.rawValue] != nil else { return }
        http.reset(stream, .cancel)
        finish(stream, nil)
        flush()
    }

    func start(
        _ method: EtcdMethod,
        _ message: ByteSlice,
        followedBy second: ByteSlice? = nil,
        _ kind: Kind,
        _ options: CallOptions,
        _ answers: Answers
    ) {
        guard let context, context.channel.isActive, !isDraining else {
            return Self.end(answers, .unreachable("the server closed the connection"))
        }
        if case .resumableStream = kind, resumableCount >= Self.resumableStreamsMax {
            let message =
                "more than \(Self.resumableStreamsMax) open watches; watch prefixes instead"
            return Self.end(answers, ClientError(.exhausted, message))
        }
        guard let stream = http.startRequest(request(method, options)) else {
            return Self.end(answers, .unreachable("the server is not accepting new requests"))
        }
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        let loop = context.eventLoop
        answers.onTermination = { reason in
            guard case .cancelled = reason else { return }
            loop.execute { bound.value.abandon(stream) }
        }
        var call = Call(
            reader: GRPCMessageReader(limit: Self.messageBytesMax),
            answers: answers,
            kind: kind
        )
        var endsRequest = !method.streamsRequests
        switch kind {
        case .unary(let timeout):
            endsRequest = true
            call.timer = loop.scheduleTask(in: TimeAmount(timeout)) { bound.value.expire(stream) }
        case .resumableStream(let interval):
            resumableCount += 1
            call.timer = scheduleIdleCheck(of: stream, in: interval)
        case .blockingStream: break
        }
        calls[stream.rawValue] = call
        if endsRequest {
            http.finishRequest(stream, message)
        } else {
            http.sendMessage(stream, message)
            if let second { http.sendMessage(stream, second) }
        }
        flush()
    }

    private func request(_ method: EtcdMethod, _ options: CallOptions) -> OutgoingRequest {
        var request = OutgoingRequest(path: ByteSlice(method.path), authority: authority)
        request.timeoutNanoseconds = options.timeout.map {
            UInt64(max(1, TimeAmount($0).nanoseconds))
        }
        request.fields =
            options.keyspace.map { [HeaderField("martlet-keyspace", ByteSlice($0))] } ?? fields
        if options.requiresLeader { request.fields.append(HeaderField("hasleader", "true")) }
        request.secrets =
            switch options.credential {
            case .login(let text): [HeaderField("token", ByteSlice(text))]
            case .bearer(let text): [HeaderField("authorization", ByteSlice("Bearer " + text))]
            case nil: token.map { [HeaderField("token", $0)] } ?? authorization
            }
        // These differ in every call, so they stay out of the HPACK table as secrets do.
        request.secrets += options.headers.map { HeaderField(ByteSlice($0), ByteSlice($1)) }
        return request
    }

    private func scheduleIdleCheck(of stream: StreamID, in interval: Duration) -> Scheduled<Void>? {
        guard let loop = context?.eventLoop else { return nil }
        let bound = NIOLoopBound(self, eventLoop: loop)
        return loop.scheduleTask(in: TimeAmount(interval)) { bound.value.checkIdle(stream) }
    }

    private func checkIdle(_ stream: StreamID) {
        guard var call = calls[stream.rawValue], case .resumableStream(let interval) = call.kind
        else { return }
        if !call.hasRecentMessage, call.heldCount == 0 {
            if case .terminated = call.answers.yield(.idle(stream)) { return abandon(stream) }
            call.heldCount += 1
        }
        call.hasRecentMessage = false
        call.timer = scheduleIdleCheck(of: stream, in: interval)
        calls[stream.rawValue] = call
    }

    private func cancelIfOverflowing(_ stream: StreamID, _ call: Call) {
        guard case .resumableStream = call.kind, call.heldCount >= Self.resumableMessagesMin,
            call.heldBytes + call.heldCount * Self.messageOverheadBytes > Self.resumableBytesMax
        else { return }
        call.answers.yield(.overflow)
        http.reset(stream, .cancel)
        finish(stream, nil)
    }

    private func expire(_ stream: StreamID) {
        guard calls[stream.rawValue] != nil else { return }
        http.reset(stream, .cancel)
        finish(stream, .timedOut)
        flush()
    }

    private func finish(_ stream: StreamID, _ error: ClientError?) {
        guard let call = calls.removeValue(forKey: stream.rawValue) else { return }
        call.timer?.cancel()
        switch call.kind {
        case .blockingStream: release(call.heldBytes)
        case .resumableStream: resumableCount -= 1
        case .unary: break
        }
        if let error {
            Self.end(call.answers, error)
        } else {
            call.answers.finish()
        }
    }

    private static func end(_ answers: Answers, _ error: ClientError) {
        answers.yield(.failed(error))
        answers.finish()
    }

    private func failAll(_ error: ClientError) {
        for stream in calls.keys.sorted() { finish(StreamID(stream), error) }
    }

    private func flush() {
        guard let context else { return }
        http.flush(to: context, as: self)
        if http.isClosed || isDraining && calls.isEmpty { context.close(promise: nil) }
    }
}

extension ClientSession: HTTP2EventSink {
    func responseStarted(_ stream: StreamID, _ head: ResponseHead) {
        guard head.endStream else { return }
        finish(stream, outcome(head.grpcStatus, head.grpcMessage))
    }

    func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
        // Out of the table meanwhile, or each part of a message would copy all that came before it.
        guard var call = calls.removeValue(forKey: stream.rawValue) else { return }
        let answers = call.answers
        var (count, size, isAbandoned) = (0, 0, false)
        do throws(GRPCFramingError) {
            try call.reader.receive(bytes) { message in
                let result = answers.yield(.message(ByteSlice(copying: message), stream))
                if case .terminated = result { isAbandoned = true }
                count += 1
                size += message.count
            }
            call.hasRecentMessage = true
            call.heldCount += count
            call.heldBytes += size
            if call.kind == .blockingStream { heldBytes += size }
            calls[stream.rawValue] = call
            // A reader that was cancelled before the call started never triggers `onTermination`.
            guard !isAbandoned else {
                http.reset(stream, .cancel)
                return finish(stream, nil)
            }
            cancelIfOverflowing(stream, call)
        } catch {
            calls[stream.rawValue] = call
            finish(stream, .invalidResponse(error.message))
        }
    }

    func trailersReceived(_ stream: StreamID, _ trailers: ResponseTrailers) {
        finish(stream, outcome(trailers.grpcStatus, trailers.grpcMessage))
    }

    func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) {
        // REFUSED_STREAM promises that the request was not processed (RFC 9113, section 8.7).
        let refusal = ClientError.unreachable("the server is not accepting new requests")
        finish(stream, code == .refusedStream ? refusal : .connectionLost)
    }

    func connectionFailed(_ failure: HTTP2Failure) { failAll(.invalidResponse(failure.reason)) }

    private func outcome(_ status: GRPCStatusCode?, _ message: String) -> ClientError? {
        guard let status else { return .invalidResponse("no gRPC status") }
        return status == .ok ? nil : .refused(http.failure(status, message))
    }
}
