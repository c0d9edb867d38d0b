import MartletSimulation
import Testing

/// Members come and go while everything fails; `Simulator --membership` runs many more.
@Suite struct MembershipTests {
    @Test(arguments: TestSize.seeds(12))
    func theClusterStaysRightWhoeverBelongsToIt(seed: UInt64) {
        var options = SimulationOptions(membershipSeed: seed)
        options.faultSeconds = 5
        let report = ClusterSimulation.run(options)
        #expect(report.violation == nil, "\(options)")
    }

    @Test func membersChangeOftenEnoughToTestIt() {
        var changes = 0
        for seed: UInt64 in 1...6 {
            var options = SimulationOptions(membershipSeed: seed)
            options.faultSeconds = 10
            changes += ClusterSimulation.run(options).configurations
        }
        #expect(changes > 40)
    }
}
