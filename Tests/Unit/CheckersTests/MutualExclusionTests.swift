import MartletCheckers
import MartletModel
import Testing

@Suite struct MutualExclusionTests {
    @Test func overlapsFallingTokensAndDeletionsAreRejected() {
        let cases: [(start: UInt64, token: Int64, deletedAt: UInt64, isValid: Bool)] = [
            (20, 7, 20, true), (19, 7, 20, false), (20, 5, 20, false), (20, 7, 19, false),
        ]
        for (start, token, deletedAt, isValid) in cases {
            let holds: [MutualExclusionChecker.Hold] = [
                .init(key: "a/1", revision: 5, time: 10..<20),
                .init(key: "a/2", revision: token, time: start..<30),
            ]
            let events = [Event(type: .delete, kv: KeyValue(key: "a/1"))]
            let changes = [
                HistoricChange(revision: 4, events: events, seenAt: 1),
                HistoricChange(revision: 6, events: events, seenAt: deletedAt),
            ]
            let passes = (try? MutualExclusionChecker.check(holds, changes: changes)) != nil
            #expect(passes == isValid)
        }
    }
}
