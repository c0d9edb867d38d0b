import MartletSimulation
import Testing

@Suite struct ShardTests {
    /// The run fails if the node takes part in a group, or is still a member in the end.
    @Test func aNodeWithOneRolledBackJournalIsRejected() {
        let wasRejected = (1...12 as ClosedRange<UInt64>).contains { seed in
            var options = SimulationOptions(leaseSeed: seed)
            options.keyspaces = 2
            options.clientPause = 50_000_000
            options.faults = [.journalRolledBack]
            let report = ClusterSimulation.run(options)
            #expect(report.violation == nil, "\(options)")
            let reached = report.marks.filter { $0.count > 0 }.map(\.mark)
            return reached.contains(.journalRolledBack) && reached.contains(.diskRefused)
        }
        #expect(wasRejected)
    }
}
