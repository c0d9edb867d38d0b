import MartletCheckers
import Testing

@Suite struct HoldersCheckerTests {
    private var checker = HoldersChecker()

    init() throws { try checker.holds([0], 1, at: 10, until: 100) }

    @Test mutating func aPartitionHasOneHolderUntilThatLetsGoOrItsSessionEnds() throws {
        #expect(throws: Violation.self) { try checker.holds([0], 2, at: 99, until: 200) }
        try checker.holds([0], 2, at: 100, until: 200)
        checker.letGo([0], 2)
        try checker.holds([0], 3, at: 101, until: 200)
    }

    @Test mutating func anAnswerThatComesAfterItsSessionMakesNoHolder() throws {
        try checker.holds([0], 2, at: 50, until: 40)
        #expect(throws: Violation.self) { try checker.holds([0], 3, at: 60, until: 200) }
    }
}
