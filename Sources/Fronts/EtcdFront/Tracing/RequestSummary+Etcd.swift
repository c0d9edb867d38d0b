internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletNodeRuntime

extension RequestSummary {
    /// `keyspace` is the name within the caller's tenant, as the client sent it; nil for the default.
    init(
        _ method: EtcdMethod,
        by identity: Identity,
        from host: String,
        keyspace: String?,
        _ code: GRPCStatusCode
    ) {
        let name = keyspace.map { KeyspaceName.isUsable($0) ? $0 : "(invalid)" }
        self.init(
            api: .etcd,
            method: String(method.path.dropFirst()),
            identity: identity,
            host: host,
            resource: method.policy.selectsKeyspace ? name ?? KeyspaceName.ofDefault : "",
            status: code.canonicalName,
            isServerError: code.isServerError
        )
        attributes = [.text("rpc.system.name", "grpc"), .text("db.system.name", "etcd")]
        if !resource.isEmpty { attributes.append(.text("db.namespace", resource)) }
    }
}

extension GRPCStatusCode {
    private static let canonicalNames = [
        "OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND",
        "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
        "ABORTED",
        "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
    ]

    /// The name in gRPC's specification, which OpenTelemetry uses.
    fileprivate var canonicalName: String {
        let position = Int(rawValue)
        return Self.canonicalNames.indices.contains(position)
            ? Self.canonicalNames[position] : "UNKNOWN"
    }

    /// Whether OpenTelemetry's conventions for gRPC make the status an error of the server's span.
    var isServerError: Bool {
        switch self {
        case .unknown, .deadlineExceeded, .unimplemented, .internalError, .unavailable, .dataLoss:
            true
        default: false
        }
    }
}
