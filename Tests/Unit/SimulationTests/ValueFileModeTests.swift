import MartletSimulation
import Testing

@Suite struct ValueFileModeTests {
    @Test func runsWithValueFilesPassAndReachTheirProbes() {
        var missed: [CoverageProbe] = [
            .valueFileFlushed, .valueFileCleaned, .valueFileDeleted, .valueRead, .commandOffloaded,
            .storedValuesCompared, .erasedValuesSearched, .keysReverted,
        ]
        for seed: UInt64 in 1...12 where !missed.isEmpty {
            let options = SimulationMode.values.options(seed: seed, erases: true)
            let report = ClusterSimulation.run(options)
            #expect(report.violation == nil, "\(options)")
            missed.removeAll { probe in report.marks.contains { $0.mark == probe && $0.count > 0 } }
        }
        #expect(missed.isEmpty)
    }
}
