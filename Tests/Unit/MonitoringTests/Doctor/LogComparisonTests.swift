import MartletFormats
import Testing

@testable import MartletMonitoring

@Suite struct LogComparisonTests {
    /// `logs` are the ends of the groups g0, g1 and so on.
    private func member(_ id: UInt64, _ logs: (term: UInt64, index: UInt64)...) -> MemberAnswer {
        var report = NodeReport()
        report.groups = logs.enumerated().map { number, end in
            var log = GroupReport(group: UInt64(number), name: "g\(number)")
            (log.lastTerm, log.lastIndex) = (end.term, end.index)
            return log
        }
        return MemberAnswer(id: id, name: "n\(id)", report: report)
    }

    private func lags(_ answers: MemberAnswer...) -> [[String]] {
        LogComparison.all(in: answers).map { member in
            member.lags.map { "\($0.group) \($0.bestMember) \($0.entries)" }
        }
    }

    @Test func eachMemberCanBeBehindInAnotherGroup() {
        let found = lags(member(1, (2, 9), (2, 5)), member(2, (2, 7), (2, 8), (1, 4), (0, 0)))
        #expect(found == [["g1 n2 3", "g2 n2 4"], ["g0 n1 2"]])
    }

    @Test func aLaterTermOutranksALongerLog() {
        #expect(lags(member(1, (2, 9)), member(2, (3, 7))) == [["g0 n2 1"], []])
    }

    @Test func aSilentMemberIsNotReportedAsCurrent() {
        let silent = MemberAnswer(id: 2, name: "n2", report: nil)
        #expect(LogComparison.all(in: [member(1, (2, 9), (2, 5)), silent]).map(\.entries) == [14])
    }
}
