import MartletSimulation
import Testing

/// One seed each of `Simulator --leases` and `--replacements`.
@Suite struct OperationsTests {
    @Test func leasesExpireOnTimeUnderLoad() {
        let report = ClusterSimulation.run(SimulationOptions(leaseSeed: 1))
        #expect(report.violation == nil)
        #expect(report.marks.contains { $0.0 == .leaseEndedOnTime && $0.1 > 0 })
        #expect(report.marks.contains { $0.0 == .leaseSlept && $0.1 > 0 })
    }

    @Test func replacingNodesLosesNothing() {
        // Not every schedule gets as far as switching a node off.
        let hasReplaced = (1...12 as ClosedRange<UInt64>).contains { seed in
            let report = ClusterSimulation.run(SimulationOptions(replacementSeed: seed))
            #expect(report.violation == nil)
            return report.marks.contains { $0.0 == .nodeDecommissioned && $0.1 > 0 }
        }
        #expect(hasReplaced)
    }
}
