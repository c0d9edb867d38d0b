import MartletSimulation
import Testing

/// Kafka's clients, partitions and coordinators under faults, cut short; `make simulate MODE=streams` has
/// more.
@Suite struct StreamsTests {
    @Test(arguments: TestSize.seeds(4, from: 8_000))
    func recordsAndOffsetsStayRight(seed: UInt64) {
        var options = SimulationOptions(streamsSeed: seed)
        options.faultSeconds = 3
        let report = ClusterSimulation.run(options)
        #expect(report.violation == nil, "\(options)")
    }

    @Test(arguments: TestSize.seeds(2, from: 8_500))
    func damageOnEveryNodeCostsNoRecordAndNoVote(seed: UInt64) {
        var options = SimulationOptions(damageSeed: seed)
        options.faultSeconds = 4
        #expect(ClusterSimulation.run(options).violation == nil, "\(options)")
    }

    /// In this seed, a compaction ends between a fetch's disk read and its response.
    @Test func aCompactionDoesNotRevealAbortedRecords() {
        #expect(ClusterSimulation.run(SimulationOptions(tieringSeed: 10_029)).violation == nil)
    }

    /// In this seed, a transaction ends between two disk reads of a search by time.
    @Test func aSearchByTimeDoesNotSkipARecordThatBecomesVisible() {
        #expect(ClusterSimulation.run(SimulationOptions(streamsSeed: 870_105)).violation == nil)
    }

    @Test func aSeedWithStreamsReplaysExactly() {
        var options = SimulationOptions(streamsSeed: 8_001)
        options.faultSeconds = 2
        let first = ClusterSimulation.run(options)
        let second = ClusterSimulation.run(options)
        #expect(first.traceHash == second.traceHash)
        #expect(first.events == second.events)
    }
}
