internal import MartletEtcdFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletSystemEnvironment
internal import NIOCore
internal import NIOHTTP1

/// Runs an `HTTP1Session` behind NIO's HTTP/1 decoder and encoder.
final class HTTP1Handler: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundIn = Never
    typealias OutboundOut = HTTPServerResponsePart

    private let session: HTTP1Session
    private let readCertificateName: () -> String?

    /// Nil once the channel has closed.
    private var context: ChannelHandlerContext?
    private var isReadPaused = false

    /// False once the decoder has failed, after which input is discarded.
    private var isDecoding = true

    /// The handlers of an HTTP/1 connection, in pipeline order.
    static func pipeline(
        _ front: EtcdFront,
        certificateName: @escaping () -> String?
    ) -> [any ChannelHandler] {
        var limits = NIOHTTPDecoderLimitConfiguration()
        limits.maxHeaderFieldSize = Limits.http1HeadBytesMax
        limits.maxHeaderListSize = Limits.http1HeadBytesMax
        var encoding = HTTPResponseEncoder.Configuration()
        encoding.automaticallySetFramingHeaders = false
        return [
            HTTPResponseEncoder(configuration: encoding),
            LineEndNormalizer(),
            // The decoder's own limits do not count the whitespace that it buffers around a header.
            ByteToMessageHandler(
                HTTPRequestDecoder(limitConfiguration: limits),
                maximumBufferSize: Limits.http1HeadBytesMax
            ),
            HTTP1Handler(
                HTTP1Session(front),
                certificateName: certificateName
            ),
        ]
    }

    private init(_ session: HTTP1Session, certificateName: @escaping () -> String?) {
        self.session = session
        readCertificateName = certificateName
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        session.channelOpened(self)
    }

    func handlerRemoved(context: ChannelHandlerContext) { endSession() }

    func channelInactive(context: ChannelHandlerContext) {
        endSession()
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard isDecoding else { return }
        switch unwrapInboundIn(data) {
        case .head(let head):
            guard head.version.major == 1, !head.uri.hasLongCombiningRun,
                !head.headers.contains(where: { $0.value.hasLongCombiningRun })
            else { return session.receive(.failure(.malformed)) }
            let request = ProbeRequest(
                method: head.method.rawValue,
                target: head.uri,
                headers: head.headers.map { ($0.name, Self.trimmingEnd($0.value)) }
            )
            session.receive(.head(request, isHTTP10: head.version.minor == 0))
        case .body(let buffer): session.receive(.body(Array(buffer.readableBytesView)))
        case .end: session.receive(.end)
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        session.readCompleted()
        context.fireChannelReadComplete()
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { session.channelBecameWritable() }
        context.fireChannelWritabilityChanged()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event { session.inputClosed() }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch error {
        case HTTPParserError.headerOverflow, is ByteToMessageDecoderError.PayloadTooLargeError:
            removeDecoder(context)
            session.receive(.failure(.headTooLarge))
        // After its first error, the decoder reports all further input as this.
        case is ByteToMessageDecoderError: return
        case is HTTPParserError:
            removeDecoder(context)
            session.receive(.failure(.malformed))
        default: if !RemoteHalfClosure.isEndOfInput(error) { context.close(promise: nil) }
        }
    }

    func read(context: ChannelHandlerContext) {
        isReadPaused = !session.acceptsInput
        if !isReadPaused { context.read() }
    }

    /// A failed decoder would keep its input for as long as the connection lingers.
    private func removeDecoder(_ context: ChannelHandlerContext) {
        let pipeline = context.pipeline.syncOperations
        guard exchange(&isDecoding, with: false),
            let decoder = try? pipeline.context(
                handlerType: ByteToMessageHandler<HTTPRequestDecoder>.self
            )
        else { return }
        pipeline.removeHandler(context: decoder, promise: nil)
    }

    private func endSession() {
        if context.take() != nil { session.channelClosed() }
    }

    /// The decoder keeps the optional whitespace after a field value (RFC 9112, section 5).
    private static func trimmingEnd(_ value: String) -> String {
        var trimmed = value[...]
        while trimmed.last == " " || trimmed.last == "\t" { trimmed.removeLast() }
        return String(trimmed)
    }
}

extension HTTP1Handler: HTTP1Channel {
    var tracked: TrackedConnection? {
        context.flatMap { ConnectionTracker.connection(of: $0.channel) }
    }

    var peerHost: String? { context?.remoteAddress?.ipAddress }

    var certificateName: String? { context == nil ? nil : readCertificateName() }

    var isWritable: Bool { context?.channel.isWritable ?? false }

    func writeHead(status: Int, headers: [(name: String, value: String)]) {
        let head = HTTPResponseHead(
            version: .http1_1,
            // The phrase is used only for the one status that NIO does not know, 499.
            status: HTTPResponseStatus(statusCode: status, reasonPhrase: "Client Closed Request"),
            headers: HTTPHeaders(headers.map { ($0.name, $0.value) })
        )
        write(.head(head))
    }

    func writeBody(_ bytes: [UInt8]) { write(.body(.byteBuffer(ByteBuffer(bytes: bytes)))) }

    func writeEnd() { write(.end(nil)) }

    func flush() { context?.flush() }

    func resumeReading() {
        guard isReadPaused, session.acceptsInput else { return }
        isReadPaused = false
        context?.read()
    }

    /// The encoder passes an empty body part through without any framing.
    func closeOutput() { context?.writeLast(wrapOutboundOut(.body(.byteBuffer(ByteBuffer())))) }

    func closeWhenFlushed() {
        guard let channel = context?.channel else { return }
        let pipeline = channel.pipeline.syncOperations
        // Closing writes raw bytes, which the encoder does not accept.
        if let encoder = try? pipeline.context(handlerType: HTTPResponseEncoder.self) {
            pipeline.removeHandler(context: encoder, promise: nil)
        }
        RemoteHalfClosure.closeWhenFlushed(channel)
    }

    func close() { context?.close(promise: nil) }

    private func write(_ part: HTTPServerResponsePart) {
        context?.write(wrapOutboundOut(part), promise: nil)
    }
}
