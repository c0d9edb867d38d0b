package import MartletClientCore

extension MartletError.Code {
    /// The request conflicts with the current state, such as a write that expected another version.
    public static let conflict = Self("conflict")
}

/// The cause of a `MartletError` from a `ServicesClient`, with the details that the CLI explains.
package enum ServiceFailure: Error, Sendable {
    case unreachable([ConnectionFailure])
    case connectionLost(Endpoint)
    case credentialsNeedTLS(Endpoint)

    /// No password or token was sent, and the node did not accept a client certificate as a login.
    case loginRequired(Endpoint)

    /// The node rejects every caller, because its cluster has no logins and anonymous access is off.
    case disabled(message: String)

    /// The response has an error status, but not the body of one of Martlet's errors.
    case notServed(Endpoint, status: Int)

    /// The node responded with an error; `code` is that of an error under `/api/v1`.
    case rejected(ServiceResponse, code: String?, message: String)

    /// The fields of the error formats of `/api/v1`, the schema registry and OFREP.
    private struct Body: Decodable {
        let code: String?
        let message: String?
        let errorDetails: String?
    }

    init(_ response: ServiceResponse, from endpoint: Endpoint) {
        let body = try? response.decode(Body.self)
        guard let message = body?.message ?? body?.errorDetails else {
            self = .notServed(endpoint, status: response.status)
            return
        }
        self = .rejected(response, code: body?.code, message: message)
    }

    var error: MartletError {
        switch self {
        case .unreachable(let failures):
            return MartletError(connectionFailures: failures, cause: self)
        case .connectionLost(let endpoint):
            return MartletError(
                .connectionLost,
                "\(endpoint) did not respond to the request",
                isRetryable: true,
                isOutcomeUnknown: true,
                cause: self
            )
        case .credentialsNeedTLS(let endpoint):
            let message = "\(endpoint) takes no credentials without TLS"
            return MartletError(.unauthenticated, message, cause: self)
        case .loginRequired(let endpoint):
            let message = "\(endpoint) requires a password, a token or a client certificate"
            return MartletError(.unauthenticated, message, serverCode: 401, cause: self)
        case .disabled(let message):
            return MartletError(.permissionDenied, message, serverCode: 403, cause: self)
        case .notServed(let endpoint, let status):
            // A proxy responds like this while it has no node to forward to.
            let isTransient = (502...504).contains(status)
            return MartletError(
                isTransient ? .unavailable : .invalidResponse,
                "\(endpoint) does not serve this API (status \(status)): it is not a node's HTTP "
                    + "port, or the node has --admin-api off or an older version",
                isRetryable: isTransient,
                isOutcomeUnknown: isTransient,
                serverCode: status,
                cause: self
            )
        case .rejected(let response, _, let message):
            return MartletError(
                Self.code(of: response.status),
                message,
                isRetryable: [429, 502, 503, 504].contains(response.status),
                isOutcomeUnknown: response.status >= 500,
                serverCode: response.status,
                cause: self
            )
        }
    }

    private static func code(of status: Int) -> MartletError.Code {
        switch status {
        case 400, 413, 415, 422: .invalidArgument
        case 401: .unauthenticated
        case 403, 421: .permissionDenied
        case 404: .notFound
        case 409, 412: .conflict
        case 410: .compacted
        case 429: .resourceExhausted
        case 502, 503: .unavailable
        case 504: .timedOut
        default: .rejected
        }
    }
}
