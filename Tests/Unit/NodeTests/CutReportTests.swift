import MartletGroups
import MartletModel
import Testing

@testable import MartletServices

@Suite struct CutReportTests {
    private let group = GroupID(1024)

    /// The node whose state counts, given each node's term and, if it has a mark, its sets of voters.
    private func leader(_ nodes: [UInt64: (term: UInt64, quorums: [[UInt64]])]) -> UInt64? {
        let reports: [(node: NodeID, report: CutReport)] = nodes.map { number, replica in
            let quorums = replica.quorums.map { $0.map { NodeID($0) } }
            let witness = CutWitness(group: group, term: Term(replica.term), quorums: quorums)
            return (NodeID(number), CutReport(witnesses: [witness]))
        }
        return CutReport.leaders(in: reports)[group]?.number
    }

    @Test func aLeaderNeedsAMajorityWithoutALaterTerm() {
        #expect(leader([1: (5, [[1, 2, 3]]), 2: (4, [])]) == 1)
        #expect(leader([1: (5, [[1, 2, 3]])]) == nil)
        #expect(leader([1: (5, [[1, 2, 3]]), 2: (6, [])]) == nil)
        #expect(leader([1: (5, [[1, 2, 3]]), 4: (5, [])]) == nil)
        #expect(leader([1: (5, [[1, 2, 3]]), 2: (6, [[1, 2, 3]]), 3: (6, [])]) == 2)
    }

    @Test func aJointConfigurationNeedsBothMajorities() {
        let quorums: [[UInt64]] = [[1, 2, 3], [1, 4, 5]]
        #expect(leader([1: (5, quorums), 2: (5, [])]) == nil)
        #expect(leader([1: (5, quorums), 2: (5, []), 4: (5, [])]) == 1)
    }
}
