internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletModel

extension OperationRequest {
    /// The gRPC method and the encoded request.
    var wireForm: (method: EtcdMethod, message: ByteSlice) {
        switch self {
        case .put(let request): (.put, request.encoded)
        case .range(let request): (.range, request.encoded)
        case .deleteRange(let request): (.deleteRange, request.encoded)
        case .txn(let request): (.txn, request.encoded)
        case .compact(let request): (.compact, request.encoded)
        case .leaseGrant(let request): (.leaseGrant, request.encoded)
        case .leaseRevoke(let request): (.leaseRevoke, request.encoded)
        case .leaseKeepAlive(let request): (.leaseKeepAlive, request.encoded)
        }
    }

    /// Decodes the response to this request.
    func response(from bytes: ByteSlice) throws(Violation) -> OperationResponse {
        func decode<Response: WireMessage>(
            _ header: WritableKeyPath<Response, ResponseHeader?>
        ) throws(Violation) -> Response {
            var response = try Response(response: bytes)
            response[keyPath: header] = response[keyPath: header]?.revisionOnly
            return response
        }
        return switch self {
        case .put: .put(try decode(\.header))
        case .range: .range(try decode(\.header))
        case .deleteRange: .deleteRange(try decode(\.header))
        case .txn: .txn(try decode(\.header))
        case .compact: .compact(try decode(\.header))
        case .leaseGrant: .leaseGrant(try decode(\.header))
        case .leaseRevoke: .leaseRevoke(try decode(\.header))
        case .leaseKeepAlive: .leaseKeepAlive(try decode(\.header))
        }
    }
}

extension ResponseHeader {
    /// The header without the cluster, member and term, which the checkers' model does not have.
    var revisionOnly: ResponseHeader { ResponseHeader(revision: revision) }
}

extension OperationOutcome {
    /// What an error means to a client.
    ///
    /// Like etcd's clients, it goes by the message.
    ///
    /// Any error that a valid request must not get is `Rejection.other`.
    init(_ failure: EtcdClient.Failure, at now: UInt64) {
        switch failure {
        case .unreachable: self = .notApplied(at: now)
        case .unanswered: self = .unknown
        case .status(_, let message):
            if let rejection = Self.rejections.first(where: { message.hasSuffix($0.0) })?.1 {
                self = .rejected(rejection, at: now)
            } else if Self.refusals.contains(where: message.hasPrefix) {
                self = .notApplied(at: now)
            } else if message == "etcdserver: request timed out"
                || message.hasSuffix("(a write may have been applied)")
                || message.hasPrefix("martlet: the write was applied at revision")
            {
                self = .unknown
            } else {
                self = .rejected(.other(message), at: now)
            }
        }
    }

    private static let rejections: [(String, Rejection)] = [
        ("required revision has been compacted", .compacted),
        ("required revision is a future revision", .futureRevision),
        ("requested lease not found", .leaseNotFound), ("lease already exists", .leaseExists),
        ("database space exceeded", .noSpace), (EtcdStatus.Shortage.disk.rawValue, .noSpace),
        ("corrupt cluster", .corrupt),
        ("permission denied", .permissionDenied), ("user name is empty", .notLoggedIn),
        ("invalid auth token", .loginEnded),
    ]

    /// The errors that promise that the request had no effect.
    private static let refusals = [
        "etcdserver: no leader", "etcdserver: too many requests", "etcdserver: server stopped",
        "etcdserver: the keyspace is halted", "etcdserver: rpc not supported for learner",
        "martlet: no node with a replica of the keyspace is available",
        "martlet: the node has not caught up", "martlet: this member cannot read a value",
    ]
}
