import MartletSimulation
import Testing

@Suite struct BackupsModeTests {
    /// A run ends only once a backup has been checked and restored.
    @Test func aRunPassesAndReplays() {
        var options = SimulationOptions(backupsSeed: 1)
        options.faultSeconds = 4
        let report = ClusterSimulation.run(options)
        #expect(report.violation == nil)
        #expect(report.traceHash == ClusterSimulation.run(options).traceHash)
    }
}
