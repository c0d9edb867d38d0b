internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

/// The streams of an HTTP/2 connection that are not gRPC: the JSON gateway and the monitoring endpoints.
///
/// Gateway calls share the `ClientConnection`, and so the limits, of the gRPC calls beside them.
final class HTTP2Gateway {
    /// A request whose body is arriving.
    ///
    /// Even an error waits for its end: an earlier one resets the stream, and curl 7.88 then drops it.
    private struct Upload {
        let request: HTTP1Request

        /// Nil unless the path is the gateway's.
        let method: EtcdMethod?
        let headBytes: Int
        var body: [UInt8] = []

        /// Includes the bytes that were discarded.
        var receivedBytes = 0

        var size: Int { max(request.contentLength, receivedBytes) }

        func isCall(within limit: Int) -> Bool {
            method != nil && request.head.method == "POST" && size <= limit
        }
    }

    /// An unwanted body is read to its end if it is within this multiple of the limit.
    private static let discardFactor = 4

    private let front: EtcdFront
    private let connection: ClientConnection
    private let http: HTTP2Connection
    private let certificateName: String?
    private var uploads: [StreamID: Upload] = [:]
    private var responses: [StreamID: GatewayResponse] = [:]

    /// The probes in progress, including those whose stream was reset.
    private var probes: Set<StreamID> = []

    /// The size of `uploads`, which is charged to the node's request budget.
    private var uploadBytes = 0 {
        didSet { connection.charges.addRequestBytes(uploadBytes - oldValue) }
    }

    private var limits: RequestLimits { front.context.settings.limits }

    init(
        _ front: EtcdFront,
        _ connection: ClientConnection,
        _ http: HTTP2Connection,
        certificateName: String?
    ) {
        self.front = front
        self.connection = connection
        self.http = http
        self.certificateName = certificateName
    }

    /// Starts the request whose headers the connection is delivering.
    func begin(_ stream: StreamID, hasBody: Bool) {
        let head = currentHead
        do throws(HTTP1RequestError) {
            let policy = connection.recorder.tracked?.policy
            let request = try HTTP1Request(head, isHTTP10: false, policy: policy)
            let method = request.gatewayMethod(front.context.settings)
            let headBytes = HTTP1Event.head(head, isHTTP10: false).byteCount
            uploads[stream] = Upload(request: request, method: method, headBytes: headBytes)
            uploadBytes += headBytes
            advance(stream, isComplete: !hasBody)
            if request.expectsContinue, uploads[stream] != nil {
                http.respondHeaders(stream, status: 100, [])
            }
        } catch {
            respond(error.response, to: head, on: stream)
        }
    }

    /// Takes a part of a request body; false if the stream is a gRPC call.
    func receive(_ bytes: UnsafeRawBufferPointer, isLast: Bool, on stream: StreamID) -> Bool {
        guard uploads[stream] != nil else { return probes.contains(stream) }
        uploads[stream]?.receivedBytes += bytes.count
        if uploads[stream]?.isCall(within: limits.gatewayBodyBytes) == true {
            uploads[stream]?.body += bytes
            uploadBytes += bytes.count
        }
        advance(stream, isComplete: isLast)
        return true
    }

    func forget(_ stream: StreamID) {
        responses[stream] = nil
        if let upload = uploads.removeValue(forKey: stream) {
            uploadBytes -= upload.headBytes + upload.body.count
        }
    }

    func forgetAll() { (uploads, responses, uploadBytes) = ([:], [:], 0) }

    /// Whether the stream has a gateway call, whose output must go through the next three methods.
    func serves(_ stream: StreamID) -> Bool { responses[stream] != nil }

    func sendMessage(on stream: StreamID, _ encode: (inout ByteWriter) -> Void) -> Bool {
        var writer = ByteWriter()
        encode(&writer)
        return responses[stream]?.send(message: writer.slice) == true && http.isOpen(stream)
    }

    func sendBody(on stream: StreamID, _ bytes: ByteSlice) -> Bool {
        responses[stream]?.send(body: bytes) == true && http.isOpen(stream)
    }

    func end(_ stream: StreamID, _ status: GRPCStatus) {
        responses.removeValue(forKey: stream)?.finish(status)
    }

    /// `:authority` replaces `host` (RFC 9113, section 8.3.1).
    private var currentHead: ProbeRequest {
        func value(_ name: String) -> String? { http.currentHeader(name)?.screenedText }
        var head = ProbeRequest(method: value(":method") ?? "", target: value(":path") ?? "")
        head.headers = [("host", value(":authority") ?? value("host") ?? "")]
        for field in http.currentHeaders {
            let name = field.name.text
            if name != "host", !name.hasPrefix(":") {
                head.headers.append((name, field.value.screenedText))
            }
        }
        return head
    }

    private func probe(_ head: ProbeRequest, on stream: StreamID) {
        guard probes.count < Limits.probesPerConnectionMax else {
            return respond(HTTP1RequestError.overloaded.response, to: head, on: stream)
        }
        probes.insert(stream)
        let client = ProbeClient(host: connection.host, certificateName: certificateName)
        front.probes.respond(to: head, from: client) { [self] response in
            probes.remove(stream)
            guard connection.id != nil, http.isOpen(stream) else { return }
            connection.send(response) { respond($0, to: head, on: stream) }
        }
    }

    private func respond(_ response: ProbeResponse, to head: ProbeRequest, on stream: StreamID) {
        forget(stream)
        let sink = StreamSink(http, stream)
        sink.writeHead(of: response, keepsAlive: true)
        if head.method != "HEAD" { sink.writeBody(Array(response.body.utf8)) }
        sink.writeEnd()
        connection.scheduleFlush()
    }

    private func advance(_ stream: StreamID, isComplete: Bool) {
        guard let upload = uploads[stream] else { return }
        let limit = limits.gatewayBodyBytes
        let skipsBody = upload.request.expectsContinue || upload.size / Self.discardFactor > limit
        if isComplete || skipsBody && !upload.isCall(within: limit) {
            forget(stream)
            route(upload, on: stream)
        } else if uploadBytes > limits.gatheredBytes || connection.charges.exceedsRequestShare {
            respond(HTTP1RequestError.overloaded.response, to: upload.request.head, on: stream)
        }
    }

    private func route(_ upload: Upload, on stream: StreamID) {
        let head = upload.request.head
        guard let method = upload.method else { return probe(head, on: stream) }
        if upload.isCall(within: limits.gatewayBodyBytes) {
            call(method, with: upload, on: stream)
        } else if head.method == "POST" {
            respond(HTTP1RequestError.bodyTooLarge.response, to: head, on: stream)
        } else {
            respond(.methodNotAllowed(allowing: "POST"), to: head, on: stream)
        }
    }

    private func call(_ method: EtcdMethod, with upload: Upload, on stream: StreamID) {
        let (request, sink) = (upload.request, StreamSink(http, stream))
        responses[stream] = GatewayResponse(
            to: request,
            method,
            on: sink,
            budgets: front.context.budgets
        )
        do throws(GRPCStatus) {
            let converted = try GatewayCall(
                method,
                request.metadata,
                body: upload.body,
                certificateName: certificateName
            )
            guard let call = converted.begin(on: stream, of: connection, front.context) else {
                return
            }
            http.setTag(call.number, of: stream)
            converted.deliver(to: call, of: connection, limit: limits.messageBytes)
            connection.halfClose(call)
        } catch {
            end(stream, error)
        }
    }
}

/// Writes a response to one stream, which it resets if the connection's queues are full.
private final class StreamSink: HTTPResponseSink {
    private let http: HTTP2Connection
    private let stream: StreamID

    init(_ http: HTTP2Connection, _ stream: StreamID) {
        self.http = http
        self.stream = stream
    }

    /// HTTP/2 forbids the headers that frame an HTTP/1 message (RFC 9113, section 8.2.2).
    func writeHead(status: Int, headers: [(name: String, value: String)]) {
        let fields = headers.filter { $0.name != "Connection" && $0.name != "Transfer-Encoding" }
            .map { HeaderField(ByteSlice($0.name.lowercased()), ByteSlice($0.value)) }
        http.respondHeaders(stream, status: status, fields)
    }

    func writeBody(_ bytes: [UInt8]) { send(ByteSlice(bytes), isLast: false) }

    func writeEnd() { send(.empty, isLast: true) }

    func abortResponse() { http.reset(stream, .internalError) }

    private func send(_ bytes: ByteSlice, isLast: Bool) {
        if !http.sendBody(stream, bytes, endStream: isLast) { http.reset(stream, .enhanceYourCalm) }
    }
}
