import MartletModel
import MartletMonitoring
import Testing

@Suite struct VoterCountTests {
    /// Five voters and a standby.
    private func spare(down: [UInt64] = [], missing: [(GroupID, [UInt64])] = []) -> Int {
        let members = (UInt64(1)...6).map { Member(id: $0, isLearner: $0 == 6) }
        let groups = missing.map { UnhealthyGroupSummary(group: $0.0.number, missing: $0.1) }
        let health = DescribeHealthResponse(unhealthy: groups)
        return VoterCount(members, down: down, health: health).spare
    }

    @Test func onlyVotersCount() {
        #expect(spare(down: [6]) == 2)
        #expect(spare(down: [1]) == 1)
        #expect(spare(down: [1, 2, 3]) == -1)
    }

    @Test(arguments: [GroupID.control, .defaultKeyspace])
    func aDamagedVoterReducesTheMargin(group: GroupID) {
        #expect(spare(missing: [(group, [1])]) == 1)
        #expect(spare(down: [1], missing: [(group, [1])]) == 1)
        #expect(spare(down: [1], missing: [(group, [1, 2])]) == 0)
        #expect(spare(missing: [(group, [1, 2, 3])]) == 0)
    }

    @Test func eachGroupHasItsOwnQuorum() {
        #expect(spare(missing: [(.control, [1]), (.defaultKeyspace, [2])]) == 1)
        #expect(spare(missing: [(GroupID(99), [1, 2])]) == 2)
    }
}
