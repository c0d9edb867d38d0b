public import MartletEtcdWire

/// Why a call to the etcd API failed.
public enum ClientError: Error, Sendable, Equatable {
    /// No endpoint accepted a connection, so no request was sent. One entry per endpoint.
    case connectionFailed([ConnectionFailure])

    /// The request was not sent.
    case unreachable(String)

    /// The server rejected the request with this status.
    case refused(EtcdStatus)

    /// No response arrived in time. A write may or may not have been applied.
    case timedOut

    /// The connection or stream ended before the response. A write may or may not have been applied.
    case connectionLost

    /// The task was cancelled before the response. A write may or may not have been applied.
    case cancelled

    case invalidResponse(String)
}

extension ClientError {
    /// An error that reads as if a server had sent it.
    public init(_ reason: FailureReason, _ message: String) {
        self = .refused(EtcdStatus(reason, code: reason.code, message: message))
    }

    /// A rejection by a server that has stated only a gRPC status code and a message.
    public static func refused(code: Int, _ message: String) -> ClientError {
        .refused(EtcdStatus(code: code, message: message))
    }

    /// Nil unless the server answered.
    public var status: EtcdStatus? {
        if case .refused(let status) = self { status } else { nil }
    }

    public var reason: FailureReason {
        switch self {
        case .refused(let status): status.reason
        case .connectionFailed, .unreachable: .unavailable
        case .connectionLost, .invalidResponse: .outcomeUnknown
        case .timedOut: .timedOut
        case .cancelled: .cancelled
        }
    }

    /// Whether the server does not have the method, and so answered with gRPC's Unimplemented.
    public var isUnimplemented: Bool { reason == .unimplemented }

    /// Whether the node or its quorum was unavailable, so that a read may succeed if it is repeated.
    public var isTransient: Bool {
        switch self {
        case .connectionFailed, .unreachable, .timedOut, .connectionLost: true
        // DeadlineExceeded and Unavailable.
        case .refused(let status): status.code == 4 || status.code == 14
        case .cancelled, .invalidResponse: false
        }
    }
}

extension ClientError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .connectionFailed(let failures): failures.map(\.description).joined(separator: "; ")
        case .unreachable(let reason): reason
        case .refused(let status): status.message
        case .timedOut: "the request timed out"
        case .connectionLost: "the connection was lost"
        case .cancelled: "the request was cancelled"
        case .invalidResponse(let reason): "invalid response: \(reason)"
        }
    }
}

extension Error {
    /// Nil unless this is a `ClientError`.
    public var failureReason: FailureReason? { (self as? ClientError)?.reason }

    /// Whether a request has more bytes or operations than the server admits.
    public var isOversizedRequest: Bool {
        [.requestTooLarge, .tooManyOperations, .messageTooLarge, .responseTooLarge]
            .contains(failureReason)
    }
}
