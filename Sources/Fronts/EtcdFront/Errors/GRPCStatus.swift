internal import MartletEtcdWire
internal import MartletModel

/// How a call ended, as its trailers say it.
struct GRPCStatus: Error, Sendable, Equatable {
    private(set) var code: GRPCStatusCode
    private(set) var reason: FailureReason

    /// Whether this is one of etcd's own errors, rather than gRPC's or Martlet's.
    private(set) var isEtcdError = false

    /// For display, and for etcd's clients; Martlet's own code acts on `reason`.
    let message: String

    /// The cause, where etcd's clients recognize the error by the exact text of `message`.
    private(set) var detail: String?

    /// A status whose reason is the one that its code implies.
    init(_ code: GRPCStatusCode, _ message: String = "") {
        self.code = code
        self.message = message
        reason = FailureReason(code: Int(code.rawValue))
    }

    /// A status with the code that usually carries this reason.
    init(reason: FailureReason, _ message: String) {
        code = GRPCStatusCode(rawValue: Int32(reason.code))
        self.message = message
        self.reason = reason
    }

    init(reason: FailureReason, etcd text: String) {
        self.init(reason: reason, EtcdStatus.Origin.etcd.rawValue + text)
        isEtcdError = true
    }

    init(_ code: GRPCStatusCode, etcd text: String) {
        self.init(reason: FailureReason(code: Int(code.rawValue)), etcd: text)
    }

    init(_ error: GRPCFramingError) {
        self.init(error.status, error.message)
        if case .tooLarge = error { reason = .messageTooLarge }
    }

    /// A status that another node has sent.
    init(received status: EtcdStatus, detail: String?) {
        code = GRPCStatusCode(rawValue: Int32(status.code))
        message = status.message
        reason = status.reason
        self.detail = detail
        isEtcdError = status.origin == .etcd
    }

    func with(detail: String?) -> GRPCStatus {
        var status = self
        status.detail = detail
        return status
    }

    func with(code: GRPCStatusCode) -> GRPCStatus {
        var status = self
        status.code = code
        return status
    }

    static func == (left: GRPCStatus, right: GRPCStatus) -> Bool {
        left.code == right.code && left.message == right.message
    }
}

extension EtcdStatus {
    init(_ status: GRPCStatus) {
        let message = status.detail.map { "\(status.message): \($0)" } ?? status.message
        let shortage = status.detail.flatMap(Shortage.init(rawValue:))
        self.init(
            status.reason,
            code: Int(status.code.rawValue),
            message: message,
            shortage: shortage
        )
    }
}

/// What the gRPC layer itself says, as grpc-go words it.
extension GRPCStatus {
    static let ok = GRPCStatus(.ok)

    static let deadlineExceeded = GRPCStatus(.deadlineExceeded, "context deadline exceeded")

    /// An answer that etcd's server would not send either.
    static func tooLarge(_ count: Int, limit: Int) -> GRPCStatus {
        GRPCStatus(
            reason: .responseTooLarge,
            "trying to send message larger than max (\(count) vs. \(limit)); "
                + "read it in parts with a limit, or by RangeStream"
        )
    }

    static func undecodable(_ error: DecodeError) -> GRPCStatus {
        GRPCStatus(.internalError, "grpc: error unmarshalling request: \(error)")
    }

    static let notOneMessage = GRPCStatus(
        .internalError,
        "grpc: a unary call takes exactly one message"
    )

    static func unknownEncoding(_ name: String) -> GRPCStatus {
        GRPCStatus(
            .unimplemented,
            "grpc: Decompressor is not installed for grpc-encoding \"\(name)\""
        )
    }

    static let notGzip = GRPCStatus(
        .internalError,
        "grpc: failed to decompress the message: invalid gzip data"
    )

    static func inflated(beyond limit: Int) -> GRPCStatus {
        GRPCStatus(
            reason: .messageTooLarge,
            "grpc: received message after decompression larger than max \(limit)"
        )
    }

    static let malformedTimeout = GRPCStatus(.internalError, "malformed grpc-timeout")

    /// For a path that names no method here.
    static func unknownMethod(_ path: String, services: [String]) -> GRPCStatus {
        guard path.hasPrefix("/"), let slash = path.lastIndex(of: "/"), slash > path.startIndex
        else { return GRPCStatus(.unimplemented, "malformed method name: \"\(path)\"") }
        let service = String(path[path.index(after: path.startIndex)..<slash])
        guard services.contains(service) else {
            return GRPCStatus(.unimplemented, "unknown service \(service)")
        }
        let method = path[path.index(after: slash)...]
        return GRPCStatus(.unimplemented, "unknown method \(method) for service \(service)")
    }
}

extension GRPCStatusCode {
    /// As grpc-go spells them, in the order of their numbers.
    static let names = [
        "OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound",
        "AlreadyExists", "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted",
        "OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated",
    ]

    /// The error itself, as grpc-go's clients print it.
    func text(_ message: String) -> String {
        let name =
            Self.names.indices.contains(Int(rawValue)) ? Self.names[Int(rawValue)] : "Unknown"
        return "rpc error: code = \(name) desc = \(message)"
    }
}
