import Testing

@testable import MartletCacheStore

@Suite struct UnitErrorTests {
    private static let rejected = "ERR the prefix's keyspace rejected the command: etcdserver: "

    @Test func theErrorsOfReleasedNodesKeepTheirMeaning() {
        let errors = [
            "OOM the prefix's keyspace is nearly full: delete keys and compact it",
            Self.rejected + "permission denied",
            Self.rejected + "request is too large",
            "ERR not executed: the transaction does too much work",
            "CLUSTERDOWN a node failed during the command, which may or may not have been executed",
            "ERR syntax error",
        ].map { CommandError($0) }
        #expect(errors.map(\.rejectsUnit) == [true, true, true, true, false, false])
        #expect(errors.filter(\.isAboutCommitSize) == [errors[2]])
        #expect(errors.filter(\.isUnknownOutcome) == [errors[4]])
    }

    @Test func aPartlyExecutedUnitNeverSaysThatItWasNotExecuted() {
        #expect(CommandError.noOwner.partial == .unknownOutcome)
        #expect(CommandError.noRoom.partial.isUnknownOutcome)
    }
}
