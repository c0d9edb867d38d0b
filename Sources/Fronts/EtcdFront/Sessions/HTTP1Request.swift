internal import MartletEtcdWire
internal import MartletNodeRuntime

/// A validated HTTP/1 request head, or an HTTP/2 one converted to it.
struct HTTP1Request {
    let head: ProbeRequest
    let metadata: RequestMetadata

    /// Whether the client speaks HTTP/1.1, and so understands chunked responses.
    let acceptsChunks: Bool

    /// Whether another request may follow on the connection.
    private(set) var keepsAlive: Bool
    private(set) var expectsContinue = false
    private(set) var contentLength = 0
    private var isChunked = false

    var hasBody: Bool { isChunked || contentLength > 0 }

    init(_ head: ProbeRequest, isHTTP10: Bool, policy: ConnectionPolicy?) throws(HTTP1RequestError)
    {
        var head = head
        head.isProtected = policy?.isProtected == true
        self.head = head
        metadata = try RequestMetadata(head.headers)
        acceptsChunks = !isHTTP10
        keepsAlive = !isHTTP10
        // RFC 9112, section 3.2: without a host, a proxy may have routed the request differently.
        guard head.target.hasPrefix("/"), metadata.host != nil || isHTTP10 else { throw .malformed }
        for (name, value) in head.headers {
            switch name.lowercased() {
            case "connection" where value.lowercased().contains("close"): keepsAlive = false
            // The upgrade is declined, but the parser reads nothing after such a request.
            case "upgrade": keepsAlive = false
            case "expect": expectsContinue = value.lowercased() == "100-continue"
            // The parser has checked that the value is a number.
            case "content-length": contentLength = Int(value) ?? .max
            case "transfer-encoding":
                guard value.lowercased() == "chunked" else { throw .unsupportedTransferEncoding }
                isChunked = true
            default: continue
            }
        }
        if head.method == "CONNECT" { keepsAlive = false }
        do {
            try (policy?.crossSite ?? CrossSiteGuard()).check(
                method: head.method,
                authority: metadata.host
            ) { name in
                head.headers.first { $0.name.lowercased() == name }?.value
            }
        } catch {
            throw .foreignSite(error)
        }
    }

    /// Nil unless the request is for the JSON gateway, and that is on.
    func gatewayMethod(_ settings: EtcdFrontSettings) -> EtcdMethod? {
        settings.servesGateway ? GatewayRoutes.method(of: RequestTarget(head.target).path) : nil
    }
}

extension HTTPResponseSink {
    /// Queues a complete response.
    func write(_ response: ProbeResponse, keepsAlive: Bool) {
        writeHead(of: response, keepsAlive: keepsAlive)
        writeBody(Array(response.body.utf8))
        writeEnd()
    }

    func writeHead(of response: ProbeResponse, keepsAlive: Bool) {
        var headers = response.headers + [("Content-Length", "\(response.body.utf8.count)")]
        if !keepsAlive { headers.append(("Connection", "close")) }
        writeHead(status: response.status, headers: headers)
    }
}
