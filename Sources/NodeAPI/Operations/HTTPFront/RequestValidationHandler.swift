internal import MartletModel
internal import NIOCore
internal import NIOHTTP1

/// Rejects invalid requests and decides which request is a connection's last.
///
/// It sits between NIO's decoder and Hummingbird. Every request before an invalid one is still answered,
/// in order. After the last response it closes the output, which `ConnectionCloseHandler` carries out.
final class RequestValidationHandler: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private enum State: Equatable {
        case open

        /// The head of a request with a small body has been forwarded, but not its end.
        case readingBody

        /// The head of the last request has been forwarded, but not its end.
        case readingLastRequest

        /// No more input is read. The rejection, if any, follows the outstanding responses.
        case answering(rejection: HTTPResponseStatus?)
        case closed
    }

    /// The largest body after which a connection stays open, as OFREP's many small requests need.
    private static let keptBodyBytesMax = 64 << 10

    let weight = RequestWeight()

    private var state = State.open
    private var unansweredCount = 0

    /// Whether the client waits for `100 Continue` before it sends the last request's body.
    private var awaitsContinue = false

    /// Whether the next input belongs to a request's head.
    var acceptsRequests: Bool { state == .open }

    private var isReading: Bool { [.open, .readingBody, .readingLastRequest].contains(state) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard isReading else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            if let status = Self.rejection(of: head) { return endInput(context, rejection: status) }
            if Self.isLast(head) {
                state = .readingLastRequest
            } else if Self.bodyBytes(of: head) > 0 {
                state = .readingBody
            }
            let isChunked = head.headers.contains(name: "transfer-encoding")
            let bodyBytes = isChunked ? .max : Self.bodyBytes(of: head)
            weight.note(head, bodyBytes: bodyBytes, isPipelined: unansweredCount > 0)
            unansweredCount += 1
            awaitsContinue = Self.expectsContinue(head)
            continueIfNext(context)
            context.fireChannelRead(data)
        case .body:
            awaitsContinue = false
            context.fireChannelRead(data)
        case .end:
            context.fireChannelRead(data)
            if state == .readingBody { state = .open }
            if state == .readingLastRequest { endInput(context, rejection: nil) }
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch state {
        case .open:
            let isTooLarge = error as? HTTPParserError == .headerOverflow
            endInput(context, rejection: isTooLarge ? .requestHeaderFieldsTooLarge : .badRequest)
        case .readingBody, .readingLastRequest:
            // A route that reads the body must fail, instead of seeing a shorter body.
            state = .answering(rejection: nil)
            context.fireErrorCaught(error)
        case .answering, .closed: break
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            if isReading { endInput(context, rejection: nil) }
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    func read(context: ChannelHandlerContext) {
        if isReading { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard state != .closed else {
            promise?.fail(ChannelError.outputClosed)
            return
        }
        switch unwrapOutboundIn(data) {
        case .head(var head):
            // The route has not waited for the body, which the client may now stop sending.
            if unansweredCount == 1, state == .readingBody { state = .readingLastRequest }
            if unansweredCount == 1,
                [.readingLastRequest, .answering(rejection: nil)].contains(state)
            {
                head.headers.replaceOrAdd(name: "Connection", value: "close")
            }
            context.write(wrapOutboundOut(.head(head)), promise: promise)
        case .body:
            context.write(data, promise: promise)
        case .end:
            unansweredCount -= 1
            context.write(data, promise: promise)
            continueIfNext(context)
            closeIfAnswered(context)
        }
    }

    /// An interim response must not overtake the responses to earlier requests.
    private func continueIfNext(_ context: ChannelHandlerContext) {
        guard awaitsContinue, unansweredCount == 1, state == .readingLastRequest else { return }
        awaitsContinue = false
        let head = HTTPResponseHead(version: .http1_1, status: .continue)
        context.writeAndFlush(wrapOutboundOut(.head(head)), promise: nil)
    }

    private func endInput(_ context: ChannelHandlerContext, rejection: HTTPResponseStatus?) {
        state = .answering(rejection: rejection)
        closeIfAnswered(context)
    }

    private func closeIfAnswered(_ context: ChannelHandlerContext) {
        guard unansweredCount == 0, ![.open, .readingBody, .closed].contains(state) else { return }
        if case .answering(let rejection?) = state { write(rejection, context) }
        state = .closed
        context.close(mode: .output, promise: nil)
    }

    private func write(_ status: HTTPResponseStatus, _ context: ChannelHandlerContext) {
        let body = ByteBuffer(string: "\(status.code) \(status.reasonPhrase)\n")
        let headers: HTTPHeaders = [
            "Content-Type": "text/plain; charset=utf-8", "Content-Length": "\(body.readableBytes)",
            "X-Content-Type-Options": "nosniff", "Connection": "close",
        ]
        let head = HTTPResponseHead(version: .http1_1, status: status, headers: headers)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
        context.write(wrapOutboundOut(.end(nil)), promise: nil)
    }

    /// Rejects what a proxy might interpret differently (RFC 9112, sections 3.2 and 6.1).
    private static func rejection(of head: HTTPRequestHead) -> HTTPResponseStatus? {
        let hosts = head.headers["host"]
        guard !head.uri.hasLongCombiningRun,
            !head.headers.contains(where: { $0.value.hasLongCombiningRun }),
            head.uri.hasPrefix("/"),
            hosts.count == 1 || hosts.isEmpty && head.version == .http1_0,
            hosts.allSatisfy({ $0.utf8.allSatisfy { $0 > 0x20 } })
        else { return .badRequest }
        let encodings = head.headers["transfer-encoding"]
        return encodings.allSatisfy { $0.lowercased() == "chunked" } ? nil : .notImplemented
    }

    /// An HTTP/1.0 client cannot parse an interim response (RFC 9110, section 10.1.1).
    private static func expectsContinue(_ head: HTTPRequestHead) -> Bool {
        head.version == .http1_1
            && head.headers[canonicalForm: "expect"].contains { $0.lowercased() == "100-continue" }
    }

    /// Returns whether the connection must close after this request's response.
    ///
    /// Closing after a large or unsized body avoids reading one that no route wants. NIO's
    /// decoder parses nothing after a request for another protocol.
    private static func isLast(_ head: HTTPRequestHead) -> Bool {
        head.version == .http1_0 || !head.isKeepAlive || head.method == .CONNECT
            || head.headers.contains(name: "upgrade")
            || head.headers.contains(name: "transfer-encoding")
            || bodyBytes(of: head) > (expectsContinue(head) ? 0 : keptBodyBytesMax)
    }

    private static func bodyBytes(of head: HTTPRequestHead) -> Int {
        head.headers["content-length"].map { Int($0) ?? Int.max }.max() ?? 0
    }
}
