/// Why a call to a keyspace or to the cluster failed.
///
/// Nodes send the raw values to clients and to each other, so a case that is renamed must keep its own.
public enum FailureReason: String, Sendable {
    case invalid
    case requestTooLarge
    case tooManyOperations

    /// A request exceeds gRPC's limit, or was rejected because its response would.
    case messageTooLarge

    /// A response exceeds gRPC's limit, which etcd notices only after it has applied a write.
    case responseTooLarge

    case compacted

    /// A revision is in the future, or a TTL is too long.
    case outOfRange

    case notFound
    case leaseNotFound

    /// A name is taken, or the target of an import has been written to.
    case alreadyExists
    case leaseExists

    /// The caller is anonymous.
    case loginRequired

    /// The caller's login has expired or was revoked.
    case unauthenticated
    case authenticationFailed
    case authenticationDisabled
    case permissionDenied

    /// A stream has ended because the caller's rights changed; opening it again checks them.
    case permissionsChanged

    /// A rate quota is used up, or the node is overloaded.
    case throttled

    /// A storage quota is used up.
    case noSpace

    /// Another limit is reached.
    case exhausted

    case failedPrecondition
    case importInProgress

    /// Another import or mirror has taken over.
    case aborted

    /// A member's removal has risks that the request does not accept.
    case needsAcceptance

    /// A member can be removed only by force.
    case removalLosesData

    /// A change of members would lose the quorum.
    case unhealthyCluster
    case notLearner
    case learnerNotReady
    case unsupportedByLearner

    /// A promoted member does not vote in all groups yet.
    case promotionIncomplete

    case noLeader, unavailable
    case outcomeUnknown, timedOut, cancelled

    /// The server's own timeout has passed, rather than the caller's.
    case proposalTimedOut

    /// A write was applied, but its response cannot be built.
    case responseLost

    case corrupt
    case unimplemented
    case internalError
    case unknown

    /// What a failure promises about the request's effect.
    public enum Outcome: Sendable {
        case executed, notExecuted, unknown
    }

    public var outcome: Outcome {
        switch self {
        case .responseLost, .promotionIncomplete: .executed
        case .outcomeUnknown, .timedOut, .proposalTimedOut, .cancelled, .responseTooLarge,
            .permissionsChanged, .internalError, .unknown:
            .unknown
        case .invalid, .requestTooLarge, .tooManyOperations, .messageTooLarge, .compacted,
            .outOfRange, .notFound, .leaseNotFound, .alreadyExists, .leaseExists, .loginRequired,
            .unauthenticated, .authenticationFailed, .authenticationDisabled, .permissionDenied,
            .throttled, .noSpace, .exhausted, .failedPrecondition, .importInProgress, .aborted,
            .needsAcceptance, .removalLosesData, .unhealthyCluster, .notLearner, .learnerNotReady,
            .unsupportedByLearner, .noLeader, .unavailable, .corrupt, .unimplemented:
            .notExecuted
        }
    }

    /// The reason that a gRPC status code implies by itself.
    public init(code: Int) {
        self =
            switch code {
            case 1: .cancelled
            case 3: .invalid
            case 4: .timedOut
            case 5: .notFound
            case 6: .alreadyExists
            case 7: .permissionDenied
            case 8: .exhausted
            case 9: .failedPrecondition
            case 10: .aborted
            case 11: .outOfRange
            case 12: .unimplemented
            case 13: .internalError
            case 14: .outcomeUnknown
            case 15: .corrupt
            case 16: .unauthenticated
            default: .unknown
            }
    }

    /// The gRPC status code that usually carries this reason.
    public var code: Int {
        switch self {
        case .cancelled: 1
        case .unknown: 2
        case .invalid, .requestTooLarge, .tooManyOperations, .loginRequired, .authenticationFailed:
            3
        case .timedOut: 4
        case .notFound, .leaseNotFound: 5
        case .alreadyExists: 6
        case .permissionDenied: 7
        case .exhausted, .throttled, .noSpace, .messageTooLarge, .responseTooLarge: 8
        case .failedPrecondition, .leaseExists, .authenticationDisabled, .importInProgress,
            .needsAcceptance, .removalLosesData, .notLearner, .learnerNotReady,
            .unsupportedByLearner:
            9
        case .aborted: 10
        case .outOfRange, .compacted: 11
        case .unimplemented: 12
        case .internalError: 13
        case .unavailable, .outcomeUnknown, .noLeader, .unhealthyCluster, .promotionIncomplete,
            .proposalTimedOut, .responseLost, .permissionsChanged:
            14
        case .corrupt: 15
        case .unauthenticated: 16
        }
    }
}
