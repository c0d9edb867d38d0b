import MartletSimulation
import Testing

/// Streams, membership changes and authentication in one run; `make simulate MODE=combined` has more.
@Suite struct CombinedTests {
    private func run(seed: UInt64) -> SimulationReport {
        var options = SimulationOptions(combinedSeed: seed)
        options.faults = [.access, .shortReads, .resets, .shardStalls]
        options.faultSeconds = 4
        return ClusterSimulation.run(options)
    }

    /// In this seed, a snapshot's transfer takes longer than the leader keeps its log.
    @Test func aFollowerCatchesUpAfterASlowSnapshot() {
        #expect(ClusterSimulation.run(SimulationOptions(combinedSeed: 10_339)).violation == nil)
    }

    @Test func clientsLogInAndCrossShardsWhileMembersChange() {
        var missing: Set<CoverageProbe> = [
            .loggedIn, .saslLoggedIn, .memberChangeSent, .recordsAcknowledged,
            .connectedToOtherShard, .clientBytesFragmented,
        ]
        for seed in 3...8 as ClosedRange<UInt64> where !missing.isEmpty {
            let report = run(seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
            missing.subtract(report.marks.filter { $0.count > 0 }.map(\.mark))
        }
        #expect(missing == [])
    }
}
