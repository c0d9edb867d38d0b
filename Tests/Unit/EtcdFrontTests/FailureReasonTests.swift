import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletEtcdFront

/// A message that is reworded without its row in `EtcdStatus` would lose its reason.
@Suite struct FailureReasonTests {
    private typealias Errors = ErrorMapping

    @Test func aKeyspacesErrorsHaveTheirReasons() {
        let cases: [(KeyspaceError, FailureReason)] = [
            (.tooManyOperations, .tooManyOperations), (.requestTooLarge, .requestTooLarge),
            (.compacted, .compacted), (.futureRevision, .outOfRange),
            (.leaseNotFound, .leaseNotFound), (.leaseExists, .leaseExists), (.noSpace, .noSpace),
            (.corrupt, .corrupt), (.readOnly, .failedPrecondition),
            (.importing(.inProgress), .importInProgress), (.importing(.notEmpty), .alreadyExists),
            (.importing(.superseded), .aborted), (.access(.notLoggedIn), .loginRequired),
            (.access(.loginEnded), .unauthenticated),
            (.access(.permissionDenied), .permissionDenied),
            (.value(.tooLarge(bytesMax: 1)), .responseTooLarge),
            (.responseLost(revision: 1, .tooLarge(bytesMax: 1)), .responseLost),
        ]
        for (error, reason) in cases { #expect(Errors.status(of: error).reason == reason) }
    }

    @Test func aGroupsRefusalsHaveTheirReasons() {
        let cases: [(Refusal, FailureReason)] = [
            (.noLeader, .noLeader), (.groupDamaged, .unavailable), (.timedOut, .proposalTimedOut),
            (.tooManyRequests, .throttled), (.storageFull, .noSpace), (.memoryFull, .noSpace),
            (.learnerNotReady, .learnerNotReady),
        ]
        for (refusal, reason) in cases { #expect(Errors.status(of: refusal).reason == reason) }
        #expect(EtcdStatus(Errors.status(of: Refusal.memoryFull)).shortage == .memory)
    }

    @Test func theFrontsOwnErrorsHaveTheirReasons() {
        let cases: [(GRPCStatus, FailureReason)] = [
            (Errors.authenticationOff, .authenticationDisabled),
            (Errors.authenticationFailed, .authenticationFailed), (Errors.throttled, .throttled),
            (Errors.rightsChanged, .permissionsChanged), (Errors.learner, .unsupportedByLearner),
            (Errors.unhealthy, .unhealthyCluster),
            (Errors.votesMissing(in: 2), .promotionIncomplete),
            (Errors.securityChanged, .unavailable), (Errors.notCaughtUp, .unavailable),
            (Errors.issuerUnavailable, .unavailable), (Errors.noReplicaAvailable, .unavailable),
            (Errors.unreadableValue, .unavailable), (Errors.catchingUp, .outcomeUnknown),
            (Errors.keyspaceMoved, .outcomeUnknown), (Errors.replicaLost, .outcomeUnknown),
            (Errors.removalLoses(["a"]), .removalLosesData),
            (Errors.removalRefused(of: NodeID(1), []), .needsAcceptance),
            (Errors.status(of: MetadataRefusal.notLearner(NodeID(1))), .notLearner),
            (Errors.responseTooLarge(2, limit: 1), .messageTooLarge),
            (.tooLarge(2, limit: 1), .responseTooLarge), (.inflated(beyond: 1), .messageTooLarge),
            (GRPCStatus(.tooLarge(length: 2, limit: 1)), .messageTooLarge),
            (.ofRecipe(Errors.permissionDenied), .permissionDenied),
            (Errors.unknown(keyspace: "etcdserver: too many requests"), .notFound),
        ]
        for (status, reason) in cases { #expect(status.reason == reason, "\(status.message)") }
    }
}
