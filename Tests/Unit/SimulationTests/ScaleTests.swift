import MartletCheckers
import MartletSimulation
import Testing

@Suite struct ScaleTests {
    private func restart(with settings: String...) throws -> SimulationReport {
        var options = SimulationMode.scale.options(seed: 1)
        var scale = try #require(options.scale)
        for setting in ["nodes=3", "keyspaces=20", "topics=2", "steps=restart"] + settings {
            try scale.set(setting)
        }
        options.resize(to: scale)
        return ClusterSimulation.run(options)
    }

    @Test func aRunWithCostsPassesAndReplays() throws {
        let (first, second) = (try restart(), try restart())
        #expect(first.violation == nil)
        #expect(first.traceHash == second.traceHash)
    }

    @Test(arguments: ["message-ns", "tick-ns", "record-ns"])
    func expensiveWorkOverloadsTheCluster(cost: String) throws {
        let report = try restart(with: "\(cost)=1000000", "group-weight=1000", "idle-seconds=15")
        let violation = try #require(report.violation)
        #expect([.availability, .responsiveness].contains(violation.invariant))
        #expect(violation.message.hasPrefix("restart"))
    }

    @Test(arguments: ["nodes", "nodes=2", "nodes=many", "tick-ns=-1", "racks=3", "steps=flood"])
    func anInvalidSettingIsRejected(setting: String) {
        #expect(throws: ScaleOptions.InvalidSetting.self) { try restart(with: setting) }
    }
}
