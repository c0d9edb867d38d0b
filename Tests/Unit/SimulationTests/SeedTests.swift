import MartletSimulation
import Testing

@Suite struct SeedTests {
    /// A few that stand for all others, cut short; `make simulate` runs many more, at length.
    @Test(arguments: TestSize.seeds(30, from: 7_000))
    func theClusterStaysRightAndRecovers(seed: UInt64) {
        var options = SimulationOptions(seed: seed)
        options.faultSeconds = 2
        options.clientPause = max(options.clientPause, 20_000_000)
        let report = ClusterSimulation.run(options)
        #expect(report.violation == nil, "\(options)")
    }

    /// Seeds that reach states which a few random ones miss.
    @Test(arguments: [
        // A lagging replica repairs records that its peers have deleted.
        (SimulationMode.damage, UInt64(91)),
        // No replica can read a value.
        (.values, 96),
        // A node's metadata lacks the cluster's identity, or lists a keyspace that it has not opened.
        (.registry, 53), (.registry, 62),
    ])
    func rareStatesAreHandled(mode: SimulationMode, seed: UInt64) {
        let options = mode.options(seed: seed)
        #expect(ClusterSimulation.run(options).violation == nil, "\(options)")
    }

    @Test func aSeedReplaysExactly() {
        var options = SimulationOptions(seed: 7_001)
        options.faultSeconds = 2
        let first = ClusterSimulation.run(options)
        let second = ClusterSimulation.run(options)
        #expect(first.traceHash == second.traceHash)
        #expect(first.events == second.events)
    }

    @Test func anotherSeedIsAnotherStory() {
        var reports: [SimulationReport] = []
        for seed: UInt64 in [7_001, 7_002] {
            var options = SimulationOptions(seed: seed)
            options.faultSeconds = 1
            reports.append(ClusterSimulation.run(options))
        }
        #expect(reports[0].traceHash != reports[1].traceHash)
    }
}
