/// Why a call to a keyspace or to the cluster failed.
public enum FailureReason: Sendable {
    case invalid
    case requestTooLarge
    case tooManyOperations

    /// A request or response exceeds gRPC's limit; if it was the response, a write has been applied.
    case messageTooLarge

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

    /// A promoted member does not vote in all groups yet.
    case promotionIncomplete

    /// The request was not applied.
    case noLeader, unavailable

    /// A write may or may not have been applied.
    case outcomeUnknown, timedOut, cancelled

    case unimplemented
    case internalError
    case unknown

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
            case 13, 15: .internalError
            case 14: .outcomeUnknown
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
        case .exhausted, .throttled, .noSpace, .messageTooLarge: 8
        case .failedPrecondition, .leaseExists, .authenticationDisabled, .importInProgress,
            .needsAcceptance, .removalLosesData, .notLearner, .learnerNotReady:
            9
        case .aborted: 10
        case .outOfRange, .compacted: 11
        case .unimplemented: 12
        case .internalError: 13
        case .unavailable, .outcomeUnknown, .noLeader, .unhealthyCluster, .promotionIncomplete: 14
        case .unauthenticated: 16
        }
    }
}
