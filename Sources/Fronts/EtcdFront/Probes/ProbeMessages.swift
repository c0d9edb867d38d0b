internal import MartletEtcdWire
internal import MartletModel

/// The head of an HTTP request for one of the monitoring endpoints.
public struct ProbeRequest: Sendable {
    public var method: String

    /// The path and query.
    public var target: String
    public var headers: [(name: String, value: String)]

    /// Whether the request's connection is protected (`ConnectionPolicy`).
    var isProtected: Bool

    public init(
        method: String,
        target: String,
        headers: [(name: String, value: String)] = [],
        isProtected: Bool = false
    ) {
        self.isProtected = isProtected
        self.method = method
        self.target = target
        self.headers = headers
    }
}

/// The client of a request on the etcd port, where it can authenticate.
struct ProbeClient {
    var host: String
    var certificateName: String?
}

/// A complete HTTP response; its sender adds `Content-Length`, and omits the body for `HEAD`.
public struct ProbeResponse: Sendable {
    enum ContentType: String {
        case text = "text/plain; charset=utf-8"
        case json = "application/json"

        /// Prometheus' text format.
        case metrics = "text/plain; version=0.0.4; charset=utf-8"
    }

    public var status: Int
    public var headers: [(name: String, value: String)]
    public var body: String

    init(status: Int, contentType: ContentType = .text, body: String) {
        self.status = status
        headers = [("Content-Type", contentType.rawValue), ("X-Content-Type-Options", "nosniff")]
        self.body = body
    }

    init(_ error: GRPCStatus) {
        self.init(status: error.code.httpStatus, body: error.message + "\n")
    }

    static func methodNotAllowed(allowing method: String) -> ProbeResponse {
        var response = ProbeResponse(status: 405, body: "Method Not Allowed\n")
        response.headers.append(("Allow", method))
        return response
    }
}

/// The path and query parameters of a request.
struct RequestTarget {
    let path: String

    /// The decoded parameters in order; a name without `=` has an empty value.
    private let query: [(name: String, value: String)]

    init(_ target: String) {
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        path = String(parts[0])
        query = parts.dropFirst().flatMap { $0.split(separator: "&") }.map { pair in
            let sides = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            return (
                PercentEncoding.decode(component: sides[0]),
                sides.count > 1 ? PercentEncoding.decode(component: sides[1]) : ""
            )
        }
    }

    func values(of name: String) -> [String] { query.filter { $0.name == name }.map(\.value) }
}

extension GRPCStatusCode {
    /// The HTTP status that grpc-gateway maps the code to.
    var httpStatus: Int {
        switch self {
        case .ok: 200
        case .cancelled: 499
        case .invalidArgument, .failedPrecondition, .outOfRange: 400
        case .deadlineExceeded: 504
        case .notFound: 404
        case .unauthenticated: 401
        case .permissionDenied: 403
        case .resourceExhausted: 429
        case .unimplemented: 501
        case .unavailable: 503
        default: 500
        }
    }
}
