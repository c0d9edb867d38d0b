import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletEtcdFront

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

    @Test func aClientGetsTheReasonThroughANodeWithoutAReplica() throws {
        let cluster = try ForwardingCluster()
        let client = try TestClient(cluster.origin)
        let replies = try [PutRequest(key: "a"), PutRequest(key: "a", lease: 7)].map {
            try cluster.finish(cluster.start(.put, $0, by: client), of: client)
        }
        #expect(replies.map(\.reason) == [nil, "leaseNotFound"])
    }

    private func forward(_ status: GRPCStatus, statesReason: Bool) throws -> GRPCStatus? {
        let sent = ForwardedResponse(
            call: 1,
            content: .output(.end(status)),
            statesReason: statesReason
        )
        guard
            case .output(.end(let received)) = try ForwardedResponse(decoding: sent.encoded).content
        else { return nil }
        return received
    }

    @Test func aForwardedStatusKeepsItsReasonWhateverItsText() throws {
        for detail in [nil, "a cause"] {
            let status = GRPCStatus(reason: .responseLost, etcd: "no leader").with(detail: detail)
            let received = try #require(try forward(status, statesReason: true))
            #expect(received == status && received.isEtcdError)
            #expect(received.reason == .responseLost && received.detail == detail)
        }
    }

    @Test func aStatusOfThePreviousReleaseIsNeverTakenForARejectionByMistake() throws {
        let cases: [(GRPCStatus, FailureReason)] = [
            (Errors.noLeader, .noLeader), (Errors.notCaughtUp, .unavailable),
            (Errors.status(of: ImportError.inProgress), .importInProgress),
            (Errors.votesMissing(in: 2), .promotionIncomplete),
            (
                Errors.status(of: .responseLost(revision: 1, .tooLarge(bytesMax: 1))),
                .outcomeUnknown
            ),
        ]
        for (status, reason) in cases {
            #expect(try forward(status, statesReason: false)?.reason == reason)
        }
    }

    @Test func anOriginOfThePreviousReleaseGetsNothingAfterTheMessage() throws {
        var open = ForwardedRequest.Open(path: "/", metadata: StoredCallMetadata())
        open.readsReasons = false
        let request = ForwardedRequest(call: 1, content: .open(open))
        #expect(try ForwardedRequest(decoding: request.encoded) == request)
        let end = CallOutput.end(GRPCStatus(.notFound, "a"))
        let response = ForwardedResponse(call: 1, content: .output(end), statesReason: false)
        #expect(response.encoded.array == [1, 5, 5, 1, 97])
    }
}
