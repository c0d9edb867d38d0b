/// The headers of an HTTP/1 request that correspond to gRPC metadata.
///
/// As in grpc-gateway, `Grpc-Metadata-NAME` becomes `NAME`, and `Authorization` and `Grpc-Timeout`
/// need no prefix. Only names that a service reads are kept. As in etcd, the first value counts.
struct RequestMetadata: Equatable {
    private(set) var host: String?
    private(set) var keyspace: String?
    private(set) var timeout: String?
    private(set) var token: String?
    private(set) var authorization: String?
    private(set) var hasLeader: String?

    /// Throws if the headers make the keyspace ambiguous.
    init(_ headers: [(name: String, value: String)]) throws(HTTP1RequestError) {
        for (name, value) in headers { try add(name.lowercased(), value) }
    }

    /// The keyspace that the request selects; the header takes precedence over the host.
    var selectedKeyspace: String? { keyspace ?? host.flatMap(KeyspaceHost.init)?.keyspace }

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
        default: break
        }
    }
}
