internal import NIOCore
internal import NIOHTTP1

/// The channel handler of an `HTTP1Connection`, which collects the response to each request.
final class HTTP1Session: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundOut = HTTPClientRequestPart
    typealias Outcome = Result<HTTP1Connection.Response, HTTP1Connection.Failure>

    static let responseBytesMax = 64 << 20

    private enum State {
        case idle
        case waiting
        case receiving(HTTP1Connection.Response, keepsAlive: Bool)

        /// The outcome has not been collected yet.
        case finished(Outcome)
    }

    private let authority: String
    private let probe: HTTP1Connection.Request
    private let probeTimeout: TimeAmount
    private var state = State.idle
    private var body: [UInt8] = []
    private var context: ChannelHandlerContext?
    private var deadline: Scheduled<Void>?
    private var waiter: ((Outcome) -> Void)?

    /// Creates a session that sends `probe` as soon as it is connected.
    init(authority: String, probe: HTTP1Connection.Request, timeout: TimeAmount) {
        self.authority = authority
        self.probe = probe
        probeTimeout = timeout
    }

    func send(_ request: HTTP1Connection.Request, timeout: TimeAmount) {
        guard case .idle = state else { preconditionFailure("a request is in progress") }
        guard let context, context.channel.isActive else {
            state = .finished(.failure(.notSent))
            return
        }
        state = .waiting
        let bound = NIOLoopBound(self, eventLoop: context.eventLoop)
        deadline = context.eventLoop.scheduleTask(in: timeout) { bound.value.fail(.timedOut) }
        var head = HTTPRequestHead(
            version: .http1_1,
            method: HTTPMethod(rawValue: request.method),
            uri: request.target
        )
        head.headers.add(name: "Host", value: authority)
        for (name, value) in request.headers { head.headers.add(name: name, value: value) }
        if request.method != "GET" {
            head.headers.add(name: "Content-Length", value: "\(request.body?.count ?? 0)")
        }
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        if let body = request.body {
            context.write(
                wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: body)))),
                promise: nil
            )
        }
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
    }

    /// Calls `waiter` once, with the outcome of the last request.
    func wait(_ waiter: @escaping (Outcome) -> Void) {
        switch state {
        case .finished(let outcome):
            state = .idle
            waiter(outcome)
        case .idle: waiter(.failure(.notSent))
        case .waiting, .receiving: self.waiter = waiter
        }
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        do {
            try context.pipeline.syncOperations.addHTTPClientHandlers(position: .before(self))
        } catch {
            context.close(promise: nil)
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelActive(context: ChannelHandlerContext) { send(probe, timeout: probeTimeout) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch (unwrapInboundIn(data), state) {
        case (.head(let head), .waiting):
            let headers = head.headers.map { ($0.name.lowercased(), $0.value) }
            let response = HTTP1Connection.Response(
                status: Int(head.status.code),
                headers: Dictionary(headers, uniquingKeysWith: { first, _ in first }),
                body: []
            )
            body = []
            state = .receiving(response, keepsAlive: head.isKeepAlive)
        case (.body(let buffer), .receiving):
            guard body.count + buffer.readableBytes <= Self.responseBytesMax else {
                return fail(.invalidResponse("it is larger than \(Self.responseBytesMax) bytes"))
            }
            body.append(contentsOf: buffer.readableBytesView)
        case (.end, .receiving(var response, let keepsAlive)):
            swap(&response.body, &body)
            finish(.success(response))
            if !keepsAlive { context.close(promise: nil) }
        default: fail(.invalidResponse("it was not requested"))
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        let isMalformed = (error as? HTTPParserError).map { $0 != .invalidEOFState } ?? false
        fail(isMalformed ? .invalidResponse("it is not HTTP") : .closed)
    }

    func channelInactive(context: ChannelHandlerContext) { finish(.failure(.closed)) }

    private func fail(_ failure: HTTP1Connection.Failure) {
        finish(.failure(failure))
        context?.close(promise: nil)
    }

    /// Ends the request in progress, if there is one.
    private func finish(_ outcome: Outcome) {
        switch state {
        case .idle, .finished: return
        case .waiting, .receiving: state = .finished(outcome)
        }
        deadline?.cancel()
        deadline = nil
        guard let waiter else { return }
        self.waiter = nil
        wait(waiter)
    }
}
