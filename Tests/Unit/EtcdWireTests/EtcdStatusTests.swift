import Testing

@testable import MartletEtcdWire

struct EtcdStatusTests {
    @Test func noRowOfTheTableHidesAnother() {
        for (start, reason) in EtcdStatus.reasons {
            #expect(EtcdStatus(code: reason.code, message: start + " x").reason == reason)
            let quoted = EtcdStatus(code: 5, message: "martlet: no keyspace " + start)
            #expect(quoted.reason == .notFound)
        }
    }

    /// Martlet never sends these, so the tests of the etcd front cannot cover them.
    @Test func etcdsOwnErrorsAreClassified() {
        let cases: [(Int, String, FailureReason, FailureReason.Outcome)] = [
            (14, "etcdserver: leader changed", .outcomeUnknown, .unknown),
            (14, "etcdserver: request timed out, possibly", .proposalTimedOut, .unknown),
            (14, "etcdserver: rpc not supported for learner", .unsupportedByLearner, .notExecuted),
            (3, "etcdserver: revision of auth store is old", .unauthenticated, .notExecuted),
            (2, "context deadline exceeded", .timedOut, .unknown),
            (2, "raft proposal dropped", .outcomeUnknown, .unknown),
            (2, "lease not found", .leaseNotFound, .notExecuted),
            (2, "something else", .unknown, .unknown),
            (8, "grpc: trying to send message larger than max", .responseTooLarge, .unknown),
        ]
        for (code, message, reason, outcome) in cases {
            let found = EtcdStatus(code: code, message: message).reason
            #expect(found == reason && found.outcome == outcome, "\(message)")
        }
    }

    @Test func aStatedReasonOutranksTheTextUnlessItIsUnknown() {
        let text = "etcdserver: no leader"
        #expect(EtcdStatus(code: 14, message: text, reason: "responseLost").reason == .responseLost)
        #expect(EtcdStatus(code: 14, message: text, reason: "ofALaterRelease").reason == .noLeader)
    }

    @Test func aMessageIsSplitIntoItsParts() {
        let own = EtcdStatus(code: 5, message: "martlet: no keyspace a; create it; or not")
        #expect(own.origin == .martlet && own.text == "no keyspace a; create it; or not")
        #expect(own.parts == ("martlet: no keyspace a", "create it; or not"))
        let etcds = EtcdStatus(code: 14, message: "etcdserver: a; b")
        #expect(etcds.origin == .etcd && etcds.parts == ("etcdserver: a; b", nil))
        #expect(EtcdStatus(code: 13, message: "grpc: a").text == "grpc: a")

        let full = "etcdserver: mvcc: database space exceeded"
        #expect(EtcdStatus(code: 8, message: full).shortage == nil)
        #expect(
            EtcdStatus(code: 8, message: full, detail: "a node's disk is full").shortage == .disk
        )
    }
}
