import MartletAccess
import MartletController
import MartletEtcdWire
import MartletGroups
import MartletHTTP2Wire
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletEtcdFront

@Suite struct FailureReasonTests {
    private typealias Errors = ErrorMapping

    /// Otherwise a feature would behave differently on a node without a replica, or in the CLI.
    @Test func aStatusHasTheSameReasonAfterItHasCrossedTheNetwork() {
        let ofKeyspaces: [KeyspaceError] = [
            .tooManyOperations, .requestTooLarge, .compacted, .futureRevision, .leaseNotFound,
            .leaseExists, .noSpace, .readOnly, .importing(.inProgress), .importing(.notEmpty),
            .importing(.superseded), .access(.notLoggedIn), .access(.loginEnded),
            .access(.permissionDenied),
        ]
        let ofGroups: [Refusal] = [
            .noLeader, .groupDamaged, .timedOut, .tooManyRequests, .storageFull, .memoryFull,
            .learnerNotReady,
        ]
        var statuses: [GRPCStatus] = [
            Errors.authenticationOff, Errors.authenticationFailed, Errors.throttled,
            Errors.unhealthy, Errors.votesMissing(in: 2), Errors.securityChanged, Errors.catchingUp,
            Errors.notCaughtUp, Errors.issuerUnavailable, Errors.keyspaceMoved, Errors.replicaLost,
            Errors.noReplicaAvailable, Errors.removalLoses(["a"]),
            Errors.removalRefused(of: NodeID(1), []),
            Errors.status(of: MetadataRefusal.notLearner(NodeID(1))),
            .tooLarge(2, limit: 1), .inflated(beyond: 1),
            GRPCStatus(.tooLarge(length: 2, limit: 1)),
        ]
        statuses += ofKeyspaces.map(Errors.status(of:))
        statuses += ofGroups.map(Errors.status(of:))
        for status in statuses {
            let received = GRPCStatus(status.code, received: status.message)
            #expect(received.reason == status.reason, "\(status.message)")
            #expect(received.isEtcdError == status.isEtcdError, "\(status.message)")
        }
    }

    @Test func aQuotedNameDoesNotChangeTheReason() {
        let status = Errors.unknown(keyspace: "etcdserver: too many requests")
        #expect(GRPCStatus(status.code, received: status.message).reason == .notFound)
    }
}
