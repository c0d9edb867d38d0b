import MartletCheckers
import MartletModel
import Testing

@Suite struct ShareCheckerTests {
    private var checker = ShareChecker(name: "jobs-0", deliveryLimit: 3)

    @Test mutating func onlyAFetchFromBeforeTheConfirmationMayReturnTheRecord() throws {
        checker.sent(.accept, on: .zero)
        try checker.confirmed(.accept, on: .zero, at: 10)
        try checker.delivered(.zero, count: 2, requestTime: 9)
        let state = checker
        #expect(throws: Violation.self) { try state.delivered(.zero, count: 2, requestTime: 10) }
        #expect(throws: Violation.self) {
            try state.delivered(Offset(1), count: 4, requestTime: 0)
        }
    }

    @Test mutating func aFinishedRecordNeedsAnAcceptThatMayHaveTakenEffect() throws {
        checker.sent(.accept, on: .zero)
        try checker.checkFinished(.zero, isExcused: false)
        checker.refused(.accept, on: .zero)
        let state = checker
        #expect(throws: Violation.self) { try state.checkFinished(.zero, isExcused: false) }
        try checker.checkFinished(.zero, isExcused: true)
    }

    @Test mutating func aConfirmedRejectNeedsItsDeadLetter() throws {
        checker.sent(.reject, on: .zero)
        try checker.confirmed(.reject, on: .zero, at: 1)
        let before = checker
        #expect(throws: Violation.self) { try before.checkFinished(.zero, isExcused: true) }
        try checker.deadLettered(.zero, isRejected: true)
        try checker.checkFinished(.zero, isExcused: false)
    }
}
