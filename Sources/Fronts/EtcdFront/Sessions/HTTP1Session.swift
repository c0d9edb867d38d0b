internal import DequeModule
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// One HTTP/1 connection on the etcd port: the JSON gateway and the monitoring endpoints.
///
/// It takes parsed input and answers one request at a time, in order. Gateway calls take the same path
/// as gRPC calls, with the same validation, limits and backpressure. The members that
/// `ProtocolSession` also has follow its contracts.
public final class HTTP1Session {
    private enum State {
        case idle

        /// The body of a gateway request is arriving.
        case receiving(HTTP1Request, EtcdMethod)
        case probing

        /// The body of a probe's response is being written, of which `offset` bytes have been.
        case sending(String, offset: Int, keepsAlive: Bool)
        case calling(GatewayResponse, SlotID?)

        /// The last response is written, and input is discarded.
        case finished
        case closing
    }

    private let front: EtcdFront
    private let context: ShardContext
    private let connection: ClientConnection
    private var channel: (any HTTP1Channel)?
    private var state = State.idle

    /// Input that waits behind the current request, and its size.
    private var events = Deque<HTTP1Event>()
    private var eventBytes = 0
    private var body: [UInt8] = []

    /// The bytes that are charged to the node's request budget.
    private var chargedBytes = 0 {
        didSet { connection.charges.addRequestBytes(chargedBytes - oldValue) }
    }

    /// The size of the latest response, or of what a chunked one has written since its client kept up.
    private var writtenBytes = 0

    /// Numbers the gateway calls, so that a call cannot write into its successor's response.
    private var stream = StreamID(0)
    private var isInputClosed = false
    private var isFlushing = false

    /// When the connection is closed, unless a request is being served.
    private var closeAt = Instant.zero

    public init(_ front: EtcdFront) {
        self.front = front
        context = front.context
        connection = ClientConnection(front)
    }

    public var acceptsInput: Bool {
        switch state {
        case .finished, .closing: true
        case .idle, .receiving, .probing, .sending, .calling:
            channel?.isWritable == true && eventBytes < Limits.http1PipelinedBytesMax
        }
    }

    public func channelOpened(_ channel: any HTTP1Channel) {
        connection.recorder.tracked = channel.tracked
        guard connection.open(self, host: channel.peerHost) else { return channel.close() }
        self.channel = channel
        closeAt = context.now + Limits.http1IdleNanosecondsMax
    }

    public func receive(_ event: HTTP1Event) {
        guard channel != nil, !isFinished else { return }
        events.append(event)
        eventBytes += event.byteCount
    }

    public func readCompleted() {
        if !isFinished, !isInputClosed { closeAt = context.now + Limits.http1IdleNanosecondsMax }
        flushNow()
    }

    public func channelBecameWritable() {
        if isInputClosed { closeAt = context.now + Limits.silenceNanosecondsMax }
        if case .calling(_, let call?) = state { connection.becameWritable(call) }
        flushNow()
    }

    public func inputClosed() {
        isInputClosed = true
        closeAt = context.now + Limits.silenceNanosecondsMax
        if case .closing = state { channel?.closeWhenFlushed() }
        connection.inputClosed()
        flushNow()
    }

    public func channelClosed() {
        channel = nil
        state = .closing
        discardInput()
        connection.close()
    }

    private var isFinished: Bool {
        switch state {
        case .finished, .closing: true
        case .idle, .receiving, .probing, .sending, .calling: false
        }
    }

    private var isServing: Bool {
        switch state {
        case .probing, .calling: true
        case .idle, .receiving, .sending, .finished, .closing: false
        }
    }

    private func flushNow() {
        context.readClock()
        connection.scheduleFlush()
        front.flush()
    }

    /// Handles input until a request has to wait, the client stops reading or the input runs out.
    private func advance(_ channel: any HTTP1Channel) {
        do throws(HTTP1RequestError) {
            while true {
                if case .calling(let response, _) = state, response.isFinished {
                    state = response.keepsAlive ? .idle : .finished
                    // A long response must not count as idle time, or its end would be dropped.
                    if !isInputClosed { closeAt = context.now + Limits.http1IdleNanosecondsMax }
                }
                guard sendBody(to: channel), !isServing, !isFinished else { break }
                if context.isShuttingDown {
                    state = .finished
                    break
                }
                guard channel.isWritable else { break }
                guard let event = events.popFirst() else {
                    if isInputClosed { state = .finished }
                    break
                }
                eventBytes -= event.byteCount
                try handle(event, channel)
            }
            chargedBytes = eventBytes + body.count
            if case .receiving = state, connection.charges.exceedsRequestShare {
                throw .overloaded
            }
        } catch {
            channel.write(error.response, keepsAlive: false)
            state = .finished
        }
    }

    private func handle(_ event: HTTP1Event, _ channel: any HTTP1Channel) throws(HTTP1RequestError)
    {
        switch (event, state) {
        case (.failure(let error), _): throw error
        case (.head(let head, let isHTTP10), _):
            let policy = connection.recorder.tracked?.policy
            try begin(HTTP1Request(head, isHTTP10: isHTTP10, policy: policy), channel)
        case (.body(let bytes), .receiving):
            guard body.count + bytes.count <= context.settings.limits.gatewayBodyBytes else {
                throw .bodyTooLarge
            }
            body += bytes
        case (.end, .receiving(let request, let method)): call(method, request, channel)
        // A probe is answered as soon as its head has arrived.
        case (.body, _), (.end, _): return
        }
    }

    private func begin(
        _ request: HTTP1Request,
        _ channel: any HTTP1Channel
    ) throws(HTTP1RequestError) {
        guard let method = request.gatewayMethod(context.settings)
        else {
            state = .probing
            let client = ProbeClient(
                host: connection.host,
                certificateName: channel.certificateName
            )
            return front.probes.respond(to: request.head, from: client) { [self] in
                respond(to: request, with: $0)
            }
        }
        guard request.head.method == "POST" else {
            state = .probing
            return respond(to: request, with: .methodNotAllowed(allowing: "POST"))
        }
        guard request.contentLength <= context.settings.limits.gatewayBodyBytes else {
            throw .bodyTooLarge
        }
        state = .receiving(request, method)
        if request.expectsContinue, events.isEmpty { channel.writeHead(status: 100, headers: []) }
    }

    /// Answers a request without reading its body; if it has one, the connection closes.
    private func respond(to request: HTTP1Request, with response: ProbeResponse) {
        guard case .probing = state else { return }
        let keepsAlive = request.keepsAlive && !request.hasBody
        connection.send(response) { response in
            channel?.writeHead(of: response, keepsAlive: keepsAlive)
            let body = request.head.method == "HEAD" ? "" : response.body
            writtenBytes = body.utf8.count
            state = .sending(body, offset: 0, keepsAlive: keepsAlive)
        }
    }

    /// Writes as much of a probe's response as the channel takes, and returns false if some is left.
    private func sendBody(to channel: any HTTP1Channel) -> Bool {
        while case .sending(let body, let offset, let keepsAlive) = state {
            // The first piece is always written, so a short response never waits.
            guard offset == 0 || channel.isWritable else { return false }
            let piece = Array(body.utf8.dropFirst(offset).prefix(Limits.http1BodyPieceBytes))
            if !piece.isEmpty { channel.writeBody(piece) }
            if offset + piece.count < body.utf8.count {
                state = .sending(body, offset: offset + piece.count, keepsAlive: keepsAlive)
            } else {
                channel.writeEnd()
                state = keepsAlive ? .idle : .finished
            }
        }
        return true
    }

    private func call(_ method: EtcdMethod, _ request: HTTP1Request, _ channel: any HTTP1Channel) {
        defer { body = [] }
        let limits = context.settings.limits
        let response = GatewayResponse(to: request, method, on: channel, budgets: context.budgets)
        stream = StreamID(stream.rawValue &+ 1)
        state = .calling(response, nil)
        writtenBytes = 0
        let converted: GatewayCall
        do throws(GRPCStatus) {
            let name = channel.certificateName
            converted = try GatewayCall(method, request.metadata, body: body, certificateName: name)
        } catch {
            return response.finish(error)
        }
        guard let call = converted.begin(on: stream, of: connection, context) else { return }
        state = .calling(response, call)
        converted.deliver(to: call, of: connection, limit: limits.messageBytes)
        if isInputClosed { connection.inputClosed() } else { connection.halfClose(call) }
    }

    private func noteWritten(_ byteCount: Int) {
        if response(on: stream)?.hasSentHead == true, channel?.isWritable == true {
            writtenBytes = 0
        }
        writtenBytes += byteCount
    }

    private func discardInput() {
        events = []
        eventBytes = 0
        body = []
        chargedBytes = 0
    }

    private func response(on stream: StreamID) -> GatewayResponse? {
        guard stream == self.stream, case .calling(let response, _) = state else { return nil }
        return response
    }
}

extension HTTP1Session: CallTransport {
    /// The head waits for the first message, because an error before it changes the HTTP status.
    func sendHeaders(on stream: StreamID) {}

    func sendReply(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) {
        if sendMessage(on: stream, encode) { end(stream, .ok) }
    }

    func sendMessage(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        var writer = ByteWriter()
        encode(&writer)
        let message = writer.slice
        noteWritten(message.count)
        return response(on: stream)?.send(message: message) == true
    }

    func sendBody(on stream: StreamID, _ bytes: ByteSlice) -> Bool {
        noteWritten(bytes.count)
        return response(on: stream)?.send(body: bytes) == true
    }

    func end(_ stream: StreamID, _ status: GRPCStatus) { response(on: stream)?.finish(status) }

    func isWritable(_ stream: StreamID) -> Bool { channel?.isWritable == true }

    var queuedBytes: Int {
        if case .sending = state { return writtenBytes }
        return channel?.isWritable == false ? writtenBytes : 0
    }

    func dropChannel() { channel?.close() }

    func flush() {
        guard let channel, !isFlushing else { return }
        isFlushing = true
        advance(channel)
        isFlushing = false
        channel.flush()
        if case .finished = state {
            state = .closing
            discardInput()
            closeAt = context.now + Limits.silenceNanosecondsMax
            if isInputClosed { channel.closeWhenFlushed() } else { channel.closeOutput() }
        }
        channel.resumeReading()
    }

    func tick() {
        if context.now >= closeAt, isInputClosed || !isServing { channel?.close() }
    }

    func beginShutdown() { connection.scheduleFlush() }

    func finishShutdown() {}
}
