internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// The headers of an HTTP/1 request that correspond to gRPC metadata.
///
/// As in grpc-gateway, `Grpc-Metadata-NAME` becomes `NAME`, and `Authorization`, `Grpc-Timeout` and the
/// trace context need no prefix. Only names that a service reads are kept. As in etcd, the first value counts.
struct RequestMetadata: Equatable {
    private(set) var host: String?
    private(set) var keyspace: String?
    private(set) var timeout: String?
    private(set) var token: String?
    private(set) var authorization: String?
    private(set) var hasLeader: String?
    private var traceParents: [String] = []
    private var traceStates: [String] = []

    /// Throws if the headers make the keyspace ambiguous.
    init(_ headers: [(name: String, value: String)]) throws(HTTP1RequestError) {
        for (name, value) in headers { try add(name.lowercased(), value) }
    }

    /// The keyspace that the request selects; the header takes precedence over the host.
    var selectedKeyspace: String? { keyspace ?? host.flatMap(KeyspaceHost.init)?.keyspace }

    /// The user and password of HTTP Basic authentication (RFC 7617).
    var basicLogin: (user: String, password: ByteSlice)? {
        guard let words = authorization?.split(separator: " "), words.count == 2,
            words[0].lowercased() == "basic", let bytes = Base64.decode(Array(words[1].utf8)),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":")),
            let user = String(validating: bytes[..<colon], as: UTF8.self)
        else { return nil }
        return (user, ByteSlice(Array(bytes[(colon + 1)...])))
    }

    /// A request with several `traceparent` headers starts a new trace.
    func beginTrace(with tracer: RequestTracer, at start: Instant) -> RequestTrace {
        let parent =
            traceParents.count == 1 ? TraceParent(parsing: ByteSlice(traceParents[0])) : nil
        return tracer.begin(at: start, parent: parent) {
            ByteSlice(traceStates.joined(separator: ","))
        }
    }

    private mutating func add(_ name: String, _ value: String) throws(HTTP1RequestError) {
        switch name {
        case "host":
            // RFC 9112, section 3.2.
            guard host == nil, value.utf8.allSatisfy({ $0 > 0x20 }) else { throw .malformed }
            host = value
        case "martlet-keyspace", "grpc-metadata-martlet-keyspace":
            guard keyspace == nil || keyspace == value else { throw .conflictingKeyspaces }
            keyspace = value
        case "grpc-timeout": timeout = timeout ?? value
        case "grpc-metadata-token": token = token ?? value
        case "authorization", "grpc-metadata-authorization": authorization = authorization ?? value
        case "grpc-metadata-hasleader": hasLeader = hasLeader ?? value
        case "traceparent", "grpc-metadata-traceparent": traceParents.append(value)
        case "tracestate", "grpc-metadata-tracestate": traceStates.append(value)
        default: break
        }
    }
}
