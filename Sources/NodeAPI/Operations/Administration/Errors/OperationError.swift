public import MartletController
public import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
public import MartletNodeRuntime

/// Why an operation failed; each front translates it into its protocol's error.
public struct OperationError: Error {
    /// The raw values are the canonical status codes, which gRPC uses.
    public enum Kind: Int, Sendable {
        case invalid = 3
        case notFound = 5
        case alreadyExists, denied, exhausted, failedPrecondition
        case unavailable = 14
        case unauthenticated = 16
    }

    public let kind: Kind

    /// The cause, and after a semicolon the fix.
    public let message: String

    /// Why Raft did not commit the change, if that is the cause.
    public private(set) var refusal: Refusal?

    /// Why the caller's login has ended, if that is the cause.
    public internal(set) var rejection: LoginError?

    /// What the audit log shows as the resource of a denial.
    var deniedResource: String?

    /// Kafka's more specific error, if it has one.
    private var specific: AdminError?

    public init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }

    init(_ rejection: RequestRejection) {
        switch rejection {
        case .notReady: self.init(proposal: .noLeader)
        case .loginRequired: self.init(.unauthenticated, "a login is required")
        case .loginEnded(let error):
            self.init(error == .suspended ? .denied : .unauthenticated, error.description)
            (deniedResource, self.rejection) = ("cluster", error)
        case .denied: self = .permissionDenied
        case .tooManyConnections, .auditBacklog, .throttled: self = .throttled
        }
    }

    public static let permissionDenied = denied("cluster")
    public static let throttled = OperationError(
        .exhausted,
        "too many requests",
        as: AdminError(.throttlingQuotaExceeded, "too many requests: retry later")
    )
    public static let lockout = OperationError(
        .failedPrecondition,
        "you would no longer be a cluster admin after this change; let another admin make it"
    )

    /// The error as Kafka's clients know it.
    public var kafka: AdminError {
        if let specific { return specific }
        switch kind {
        case .invalid: return AdminError(.invalidRequest, message)
        case .denied, .unauthenticated: return AdminError(.clusterAuthorizationFailed, message)
        case .unavailable: return AdminError(.notController, message)
        case .notFound, .alreadyExists, .exhausted, .failedPrecondition:
            return AdminError(.policyViolation, message)
        }
    }

    static func denied(_ resource: String) -> OperationError {
        var error = OperationError(.denied, "permission denied")
        error.deniedResource = resource
        return error
    }

    public static func needs(_ level: FeatureLevel) -> OperationError {
        OperationError(
            .failedPrecondition,
            "this needs feature level \(level); upgrade all nodes, and check martlet cluster upgrade status",
            as: .olderNodes
        )
    }

    public static func needs(_ needed: FeatureLevel, level: FeatureLevel) -> OperationError {
        OperationError(
            .failedPrecondition,
            "the cluster's feature level is \(level), and this needs level "
                + "\(needed); upgrade all nodes, and check martlet cluster upgrade status"
        )
    }

    static func unknown(_ noun: String, _ name: String, among choices: [String]) -> OperationError {
        OperationError(
            .invalid,
            "unknown \(noun) '\(name.clipped)'; use one of \(choices.joined(separator: ", "))"
        )
    }
}

extension OperationError {
    init(_ kind: Kind, _ message: String, as specific: AdminError) {
        self.init(kind, message)
        self.specific = specific
    }

    init(thrown error: any Error) {
        switch error {
        case let error as OperationError: self = error
        case let error as AdminError: self.init(.invalid, error.message, as: error)
        default: self.init(.invalid, "\(error)")
        }
    }

    init(denying operation: ACLOperation, _ resource: ACLResource) {
        self = .denied("\(operation) on \(resource.type) \(resource.name)")
        specific = .denied(operation, resource)
    }

    public init(proposal refusal: Refusal) {
        let error = AdminError(proposal: refusal)
        self.init(
            refusal == .olderNodes
                ? .failedPrecondition : refusal == .storageFull ? .exhausted : .unavailable,
            error.message,
            as: error
        )
        self.refusal = refusal
    }

    init(tenancy error: TenancyError) { self.init(.tenancy(error)) }

    public init(_ refusal: MetadataRefusal) {
        let error = AdminError(refusal)
        let (kind, message) = Self.describe(refusal) ?? (.failedPrecondition, error.message)
        self.init(kind, message, as: error)
    }

    private static func describe(_ refusal: MetadataRefusal) -> (Kind, String)? {
        switch refusal {
        case .notFounded: (.unavailable, "the cluster is still starting; retry")
        case .placement(.invalidRegions): (.invalid, PlacementProblem.invalidRegions.description)
        case .placement(let problem): (.failedPrecondition, describe(problem: problem))
        case .tenancy(let error): describe(tenancy: error)
        case .nameTaken(let keyspace):
            (.alreadyExists, "keyspace \(keyspace.name) exists; see martlet keyspace list")
        case .nameMalformed(let name):
            (
                .invalid,
                "invalid keyspace name \"\(name)\": use 1 to 63 characters from a-z, 0-9 and -, with no - at the start or end"
            )
        case .keyspaceNotFound(let name):
            (
                .notFound,
                "no keyspace \(name); create it (martlet keyspace create \(name)), or see "
                    + "the existing ones (martlet keyspace list)"
            )
        case .notInTrash(let id):
            (.notFound, "the trash has no item \(id.number); see martlet trash list")
        case .defaultKeyspaceStays: (.failedPrecondition, "the default keyspace cannot be dropped")
        case .replicaLimitExceeded(let excess): (.exhausted, "\(excess)")
        case .tooManyKeyspaces(let limit): (.exhausted, "more than \(limit) keyspaces")
        case .userExists(let name):
            (
                .alreadyExists,
                "user \(name) exists; to change the password: martlet user password \(name)"
            )
        case .userNotFound(let name), .credentialNotFound(let name):
            (.notFound, "no user \(name); see martlet user list")
        case .userNameMalformed(let name):
            (
                .invalid,
                "invalid user name \"\(name)\": use 1 to 255 bytes without control characters"
            )
        case .credentialMalformed: (.invalid, "invalid SCRAM credential")
        case .tooManyUsers(let limit): (.exhausted, "the limit of \(limit) users is reached")
        default: nil
        }
    }

    private static func describe(problem: PlacementProblem) -> String {
        switch problem {
        case .notEnabled, .tooFewNodes, .leaderRegionEmpty, .defaultKeyspace, .lastUndrainedNode,
            .removalBreaksPin:
            problem.description.replacing(": ", with: "; ", maxReplacements: 1)
        default: problem.description
        }
    }

    private static func describe(tenancy error: TenancyError) -> (Kind, String) {
        let withFix = error.description.replacing(": ", with: "; ", maxReplacements: 1)
        switch error {
        case .invalidName: return (.invalid, withFix)
        case .invalidACL, .quotaNotForUsers: return (.invalid, error.description)
        case .tenantExists: return (.alreadyExists, error.description)
        case .tenantNotFound: return (.notFound, withFix)
        case .quotaExceeded, .limitExceeded: return (.exhausted, withFix)
        default: return (.failedPrecondition, withFix)
        }
    }
}

extension String {
    /// A rejected name, shortened because the message must fit into a trailer.
    var clipped: String {
        unicodeScalars.count > 64 ? String(unicodeScalars.prefix(64)) + "..." : self
    }
}
