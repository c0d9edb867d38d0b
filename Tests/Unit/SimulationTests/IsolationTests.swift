import MartletSimulation
import Testing

/// The tenants, encryption and cache modes, cut short; each must reach what it exists for.
@Suite struct IsolationTests {
    @Test func eachModePassesAndReachesItsProbes() {
        let runs: [(SimulationOptions, [CoverageProbe])] = [
            (SimulationOptions(tenantsSeed: 6), [.tenantKeyWritten, .tenantRecordWritten]),
            (SimulationOptions(encryptionSeed: 1), [.journalEncrypted]),
            (SimulationOptions(cacheSeed: 1), [.cacheHit]),
        ]
        for (var options, probes) in runs {
            options.faultSeconds = 5
            let report = ClusterSimulation.run(options)
            let missed = report.marks.filter { probes.contains($0.mark) && $0.count == 0 }
            #expect(report.violation == nil && missed.isEmpty, "\(options)")
        }
    }
}
