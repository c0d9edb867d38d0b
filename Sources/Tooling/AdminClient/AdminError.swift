public import MartletClientCore

/// Why a call of the admin API failed; its description contains no secret.
public enum AdminError: Error, Sendable, Equatable {
    /// The `reason` of an error response, or else its `code`.
    public enum Code: String, Sendable {
        case invalidRequest = "invalid_request"
        case notFound = "not_found"
        case tooLarge = "too_large"
        case unknownHost = "unknown_host"
        case notSecured = "not_secured"
        case tenantSuspended = "tenant_suspended"
        case clusterAdminRequired = "cluster_admin_required"
        case unauthenticated, forbidden, conflict, throttled, unavailable, timeout

        /// Stands for `unavailable` if the request is a change that may have been made.
        case outcomeUnknown

        /// Any other code, including those of newer versions.
        case other
    }

    /// No endpoint accepted a connection, so the request was not sent.
    case unreachable([ConnectionFailure])

    /// The request may have been sent, but no complete response arrived in time.
    case connectionLost(Endpoint)

    /// The response is not one of the admin API.
    case notAdminAPI(Endpoint, status: UInt)

    /// The node takes no credentials on this connection, so they were not sent.
    case credentialsNeedTLS(Endpoint)

    /// There is no password or token, and the node did not accept a client certificate as a login.
    case loginRequired(Endpoint)

    /// The cluster responded with an error.
    case rejected(Code, message: String)

    /// The calling task was cancelled.
    case cancelled

    /// The code of an error response; nil for other failures.
    public var code: Code? {
        guard case .rejected(let code, _) = self else { return nil }
        return code
    }

    /// Whether the same call may succeed later, without a change of its input or the configuration.
    public var isTransient: Bool {
        switch self {
        case .unreachable(let failures): failures.contains(where: \.isTransient)
        case .connectionLost: true
        // A proxy responds like this while it has no node to forward to.
        case .notAdminAPI(_, let status): (502...504).contains(status)
        case .rejected(let code, _):
            [.throttled, .unavailable, .timeout, .outcomeUnknown].contains(code)
        case .credentialsNeedTLS, .loginRequired, .cancelled: false
        }
    }

    /// Whether a change that failed with this error may have been made nevertheless.
    public var isOutcomeUnknown: Bool {
        switch self {
        case .connectionLost, .cancelled: true
        case .notAdminAPI: isTransient
        case .rejected(let code, _): [.unavailable, .timeout, .outcomeUnknown].contains(code)
        case .unreachable, .credentialsNeedTLS, .loginRequired: false
        }
    }
}

extension AdminError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .unreachable(let failures):
            "cannot connect to the admin API: "
                + failures.map(\.description).joined(separator: "; ")
        case .connectionLost(let endpoint): "\(endpoint) did not respond to the request"
        case .notAdminAPI(let endpoint, let status):
            "\(endpoint) does not serve the admin API (status \(status)): it is not a node's HTTP "
                + "port, or the node has --admin-api off"
        case .credentialsNeedTLS(let endpoint):
            "\(endpoint) takes no credentials without TLS: use a listener with protocol=http,tls=on"
        case .loginRequired(let endpoint):
            "\(endpoint) requires a login: give a user and password, a token, or a client "
                + "certificate on a listener with client-ca-file"
        case .rejected(_, let message): message
        case .cancelled: "the request was cancelled"
        }
    }
}

extension ConnectionFailure {
    /// False if the protocols or certificates of the two sides do not match.
    fileprivate var isTransient: Bool {
        switch reason {
        case .network, .timedOut, .closed: true
        default: false
        }
    }
}
