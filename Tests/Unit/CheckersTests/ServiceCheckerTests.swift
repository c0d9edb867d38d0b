import MartletCheckers
import Testing

@Suite struct ServiceCheckerTests {
    @Test func anOverwrittenValueReturnsOnlyIfTheLaterWriteWasLost() throws {
        var key = CacheKeyChecker(key: "k", isVolatile: false)
        key.recordWrite("old", from: 1, to: 2)
        key.recordWrite("new", from: 5, to: 8)
        key.recordRead("old", from: 6, to: 9)
        try key.check()
        key.recordRead("old", from: 10, to: 11)
        #expect(throws: Violation.self) { try key.check() }
        key.allowLoss(during: 4...9)
        try key.check()
        key.recordRead(nil, from: 12, to: 13)
        #expect(throws: Violation.self) { try key.check() }
    }

    @Test func aRegistrationWithoutAnAnswerMayAppearLateButThenStays() throws {
        var subject = SubjectChecker(name: "s")
        subject.record(.register(.init(width: 0, variant: 0)), nil, from: 1, to: 2)
        subject.record(.listVersions, .notFound, from: 3, to: 4)
        subject.record(.listVersions, .versions([1]), from: 5, to: 6)
        try subject.check()
        subject.record(.listVersions, .notFound, from: 7, to: 8)
        #expect(throws: Violation.self) { try subject.check() }
    }
}
