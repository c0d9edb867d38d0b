internal import MartletHost
internal import MartletModel
internal import NIOHTTP1

extension OutboundResponse {
    /// The body as XML, without the whitespace that servers send first to keep a slow call alive.
    var document: XMLTree? { try? XMLTree(parsing: trimmedBody) }

    /// Whether the body is the beginning of a document with the root element `name`, and no more.
    func isTruncatedDocument(named name: String) -> Bool {
        let body = trimmedBody
        let beginsLikeOne = ["<?xml", "<" + name].contains { opening in
            let count = min(body.count, opening.utf8.count)
            return body[0..<count] == ByteSlice(opening)[0..<count]
        }
        return beginsLikeOne && document == nil
    }

    private var trimmedBody: ByteSlice {
        // Azure starts its documents with a byte order mark.
        let mark = ByteSlice("\u{feff}")
        let first = body[0..<min(mark.count, body.count)] == mark ? mark.count : 0
        let start = (first..<body.count).first { body[$0] > 0x20 } ?? body.count
        return body[start..<body.count]
    }
}

/// The connections to a bucket's or a credentials server, whose failures are those of an object store.
struct HTTPTransport: Sendable {
    /// The largest XML document in a response; a full page of encoded keys is about 3.5 MiB.
    static let maxDocumentBytes = 8 << 20
    private static let maxConnections = 64

    private let client: OutboundClient

    init(for url: String, options: OutboundClient.Options, policy: RetryPolicy) throws(CLIError) {
        var options = options
        options.allowsHTTP2 = false
        options.connectTimeout = policy.connectTimeout
        options.idleTimeout = policy.idleTimeout
        options.maxConnections = Self.maxConnections
        client = try OutboundClient(for: url, options: options)
    }

    /// Sends one request, and returns the whole response whatever its status.
    ///
    /// A successful response whose body exceeds `maxBodyBytes` throws `.tooLarge`.
    func send(
        _ method: HTTPMethod,
        to url: String,
        headers: [String: String],
        body: ByteSlice,
        maxBodyBytes: Int,
        timeout: Duration
    ) async throws(ObjectStoreError) -> OutboundResponse {
        do {
            return try await client.send(
                method,
                to: url,
                headers: HTTPHeaders(headers.map { ($0, $1) }),
                body: body,
                maxBodyBytes: maxBodyBytes,
                timeout: timeout
            )
        } catch {
            let (kind, fix) = Self.diagnosis(error.kind)
            throw ObjectStoreError(kind, error.description, fix: fix)
        }
    }

    private static func diagnosis(
        _ kind: OutboundError.Kind
    ) -> (ObjectStoreError.Kind, fix: String?) {
        switch kind {
        case .cancelled: (.cancelled, nil)
        case .tooLarge: (.tooLarge, nil)
        case .invalidRequest: (.misconfigured, "check the credentials")
        case .untrusted:
            (
                .misconfigured,
                "give its CA with --object-store-ca-file, and use a host name that it lists"
            )
        case .notTLS: (.misconfigured, "use the server's TLS port, or an http:// endpoint")
        case .proxyLogin: (.accessDenied, "give the proxy as http://USER:PASSWORD@HOST:PORT")
        case .unavailable:
            (.unavailable, "check the endpoint, the network and that the server is running")
        }
    }
}
