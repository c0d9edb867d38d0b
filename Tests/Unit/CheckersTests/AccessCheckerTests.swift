import MartletCheckers
import MartletModel
import Testing

@Suite struct AccessCheckerTests {
    /// One call after it was seen that everybody must log in, or `at` another time; guests may be allowed
    /// a to m.
    private func violation(
        _ caller: Caller,
        _ request: OperationRequest,
        _ outcome: OperationOutcome = .succeeded(.put(PutResponse()), at: 30),
        at time: UInt64 = 20,
        guardedSince: UInt64? = 10
    ) -> Invariant? {
        let call = Operation(
            client: 1,
            request: request,
            by: caller,
            invoked: time,
            outcome: outcome
        )
        let checker = AccessChecker(
            History(operations: [call]),
            guardedSince: guardedSince,
            guestKeys: KeyInterval(key: "a", rangeEnd: "m")
        )
        do throws(Violation) {
            try checker.check()
            return nil
        } catch {
            return error.invariant
        }
    }

    private func transaction(nesting operation: RequestOp.Request) -> OperationRequest {
        let nested = TxnRequest(failure: [RequestOp(request: operation)])
        let compare = Compare(target: .version, key: "b", targetUnion: .version(0))
        return .txn(
            TxnRequest(compare: [compare], success: [RequestOp(request: .requestTxn(nested))])
        )
    }

    @Test func aGuestIsServedItsKeysAlone() {
        #expect(violation(.guest, put("b", "")) == nil)
        #expect(violation(.guest, put("m", "")) == .accessDenied)
        #expect(violation(.guest, get("l")) == nil)
        #expect(violation(.guest, .range(RangeRequest(key: "b", rangeEnd: "m"))) == nil)
        #expect(violation(.guest, .range(RangeRequest(key: "b", rangeEnd: "n"))) == .accessDenied)
        #expect(violation(.guest, .range(RangeRequest(key: "b", rangeEnd: "\0"))) == .accessDenied)
    }

    @Test func whatATransactionNestsCountsToo() {
        let own = transaction(nesting: .requestPut(PutRequest(key: "b")))
        let others = transaction(nesting: .requestPut(PutRequest(key: "x")))
        #expect(violation(.guest, own) == nil)
        #expect(violation(.guest, others) == .accessDenied)
        #expect(violation(.keeper, others) == nil)
    }

    @Test func onlyRootCompacts() {
        let request = OperationRequest.compact(CompactionRequest(revision: 2))
        #expect(violation(.root, request) == nil)
        #expect(violation(.keeper, request) == .accessDenied)
        #expect(violation(.keeper, request, .rejected(.permissionDenied, at: 30)) == nil)
    }

    @Test func whoHasNotLoggedInOnlyRenewsLeases() {
        #expect(violation(.stranger, get("b")) == .accessDenied)
        #expect(violation(.stranger, .leaseKeepAlive(LeaseKeepAliveRequest(id: 1))) == nil)
    }

    @Test func whatBeganBeforeEverybodyMustLogInIsFree() {
        #expect(violation(.guest, put("x", ""), at: 10) == nil)
        #expect(violation(.stranger, put("x", ""), guardedSince: nil) == nil)
    }

    @Test func thePastMayBeOneWithoutUsers() {
        let request = RangeRequest(key: "x", serializable: true)
        #expect(violation(.guest, .range(request)) == nil)
    }

    @Test(arguments: [Caller.root, .keeper])
    func whoMayIsNotDenied(caller: Caller) {
        let denial = OperationOutcome.rejected(.permissionDenied, at: 30)
        #expect(violation(caller, put("x", ""), denial) == .accessGranted)
        #expect(violation(.guest, put("b", ""), denial) == nil)
    }

    @Test func aLoginMayHaveEndedButOnlyWhereOneIsNeeded() {
        let refusal = OperationOutcome.rejected(.loginEnded, at: 30)
        #expect(violation(.root, put("x", ""), refusal) == nil)
        #expect(violation(.root, put("x", ""), refusal, guardedSince: nil) == .accessGranted)
        let renewal = OperationRequest.leaseKeepAlive(LeaseKeepAliveRequest(id: 1))
        #expect(violation(.root, renewal, refusal) == nil)
        #expect(violation(.root, renewal, .rejected(.permissionDenied, at: 30)) == .accessGranted)
    }
}
