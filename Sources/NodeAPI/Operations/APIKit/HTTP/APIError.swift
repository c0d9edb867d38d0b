public import HTTPTypes
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletNodeRuntime
public import MartletResources

/// A failed request, as the response's body describes it.
public struct APIError: Error, Sendable, Encodable, Equatable {
    public enum Code: String, Sendable, Encodable, CaseIterable {
        case invalidRequest = "invalid_request"
        case notFound = "not_found"
        case methodNotAllowed = "method_not_allowed"
        case preconditionFailed = "precondition_failed"
        case tooLarge = "too_large"
        case unsupportedMediaType = "unsupported_media_type"
        case unknownHost = "unknown_host"
        case unauthenticated, forbidden, conflict, compacted, throttled, `internal`, unavailable
        case timeout
    }

    /// What became of the step of the request that failed.
    public enum Outcome: String, Sendable, Encodable {
        case notExecuted = "not_executed"
        case executed, unknown
    }

    /// Why a request is `forbidden` whatever the ACLs allow.
    public enum Reason: String, Sendable, Encodable {
        case notSecured = "not_secured"
        case tenantSuspended = "tenant_suspended"
        case clusterAdminRequired = "cluster_admin_required"
    }

    public var code: Code
    public var message: String
    public var reason: Reason?

    /// Nil for a refusal with a status below 500, which was not executed.
    public var outcome: Outcome?

    /// The plan of an operation that was refused for its risks.
    public var plan: LossPlan?

    /// A failure of the server has an unknown outcome, unless `outcome` promises more.
    public init(_ code: Code, _ message: String, outcome: Outcome? = nil, reason: Reason? = nil) {
        self.code = code
        self.reason = reason
        self.message = message
        let isRefusal = status.kind != .serverError
        self.outcome = isRefusal && outcome == .notExecuted ? nil : outcome
        if outcome == nil, !isRefusal { self.outcome = .unknown }
    }

    public var status: HTTPResponse.Status {
        switch code {
        case .invalidRequest: .badRequest
        case .unauthenticated: .unauthorized
        case .forbidden: .forbidden
        case .notFound: .notFound
        case .methodNotAllowed: .methodNotAllowed
        case .conflict: .conflict
        case .compacted: .gone
        case .preconditionFailed: .preconditionFailed
        case .tooLarge: .contentTooLarge
        case .unsupportedMediaType: .unsupportedMediaType
        case .unknownHost: .misdirectedRequest
        case .throttled: .tooManyRequests
        case .internal: .internalServerError
        case .unavailable: .serviceUnavailable
        case .timeout: .gatewayTimeout
        }
    }
}

extension APIError {
    private static let loginNeeded = APIError(
        .forbidden,
        "the etcd or Kafka port requires a login, so anonymous access is not enough: "
            + "run 'martlet cluster secure --admin NAME' and log in",
        reason: .notSecured
    )

    public init(_ error: any Error) {
        switch error {
        case let error as APIError: self = error
        case let error as LoginError where error == .suspended:
            self.init(.forbidden, error.description, reason: .tenantSuspended)
        case let error as LoginError: self.init(.unauthenticated, error.description)
        case let error as RequestRejection: self.init(rejection: error)
        case let error as ClientError
        where [.loginRequired, .unauthenticated].contains(error.reason):
            self = Self.loginNeeded
        case let error as ClientError: self.init(etcd: error)
        case let error as KafkaClientError: self.init(kafka: error)
        case let error as ManifestError:
            self.init(error.isConflict ? .conflict : .invalidRequest, error.message)
        case is CancellationError: self.init(.unavailable, "the node is shutting down")
        default: self.init(.internal, "the request failed: \(type(of: error))")
        }
    }

    private init(rejection: RequestRejection) {
        switch rejection {
        case .notReady:
            self.init(
                .unavailable,
                "the node has not caught up with the cluster: retry, or use another node",
                outcome: .notExecuted
            )
        case .loginRequired: self.init(LoginError.revoked)
        case .loginEnded(let error): self.init(error)
        case .denied: self.init(.forbidden, "permission denied")
        case .tooManyConnections:
            self.init(
                .throttled,
                "the quota of connections is used up: close some, or have it raised"
            )
        case .auditBacklog:
            self.init(
                .throttled,
                "too many of your changes are waiting for the audit log: try again"
            )
        case .throttled: self.init(.throttled, "too many requests")
        }
    }

    private init(etcd error: ClientError) {
        let reason = error.reason
        let outcome: Outcome =
            switch reason.outcome {
            case .executed: .executed
            case .notExecuted: .notExecuted
            case .unknown: .unknown
            }
        self.init(Self.code(of: reason), error.status?.text ?? "\(error)", outcome: outcome)
    }

    private static func code(of reason: FailureReason) -> Code {
        switch reason {
        case .permissionDenied: .forbidden
        case .requestTooLarge, .messageTooLarge, .responseTooLarge: .tooLarge
        case .throttled: .throttled
        case .compacted: .compacted
        case .invalid, .tooManyOperations, .authenticationFailed, .outOfRange: .invalidRequest
        case .timedOut: .timeout
        case .notFound, .leaseNotFound: .notFound
        case .internalError, .corrupt, .unknown: .internal
        case .unavailable, .noLeader, .unhealthyCluster: .unavailable
        default: reason.outcome == .notExecuted ? .conflict : .unavailable
        }
    }

    private init(kafka error: KafkaClientError) {
        switch error {
        case .refused(let code, let message):
            self.init(Self.code(of: code), Self.text(message, code))
        case .loginRequired: self = Self.loginNeeded
        case .timedOut: self.init(.timeout, "the request timed out")
        case .connectionLost: self.init(.unavailable, "the connection to a node was lost")
        case .unreachable(let reason): self.init(.unavailable, reason)
        case .invalidResponse(let reason): self.init(.internal, reason)
        case .connectionFailed(let failures):
            self.init(.unavailable, failures.map(\.description).joined(separator: "; "))
        }
    }

    /// Without a message from the broker, the client ends its own with the code's name.
    private static func text(_ message: String, _ code: KafkaErrorCode) -> String {
        let words =
            switch (code, Self.code(of: code)) {
            case (_, .notFound): " does not exist"
            case (_, .forbidden): ": permission denied"
            case (.nonEmptyGroup, _): " has members: stop its consumers first"
            default: ": \(code)"
            }
        return message.replacing(": \(code)", with: words)
    }

    private static func code(of code: KafkaErrorCode) -> Code {
        switch code {
        case .unknownTopicOrPartition, .groupIDNotFound: .notFound
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed:
            .forbidden
        case .topicAlreadyExists, .nonEmptyGroup, .unknownMemberID, .illegalGeneration,
            .rebalanceInProgress, .policyViolation, .listenerNotFound:
            .conflict
        case .messageTooLarge, .recordListTooLarge: .tooLarge
        case .throttlingQuotaExceeded: .throttled
        case .requestTimedOut: .timeout
        case .unknownServerError: .internal
        default: code.isRetriable ? .unavailable : .invalidRequest
        }
    }
}
