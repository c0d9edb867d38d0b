import MartletNodeSettings
import MartletTelemetry
import Testing

@testable import MartletNode

@Suite struct MemoryMonitorTests {
    private var monitor = MemoryMonitor(
        MemoryBudget(MemoryLimit(bytes: 1_000 << 20, source: .cgroup))
    )

    /// Returns the number of warnings in one interval between checks.
    private mutating func warnings(replicas: Int = 0, mebibytes: Int = 0) -> Int {
        (0..<MemoryMonitor.ticksBetweenChecks).reduce(0) { count, _ in
            count + monitor.tick(replicas: { replicas }, residentBytes: { mebibytes << 20 }).count
        }
    }

    @Test mutating func tooManyReplicasAreReportedOncePerCrossing() {
        #expect(
            [32_000, 32_001, 40_000, 10, 32_001].map { warnings(replicas: $0) } == [0, 1, 0, 0, 1]
        )
    }

    @Test mutating func highUsageIsReportedAgainOnlyAfterItHasFallen() {
        #expect(
            [900, 901, 850, 950, 700, 950].map { warnings(mebibytes: $0) } == [0, 1, 0, 0, 0, 1]
        )
    }
}
