import MartletNodeSettings
import Testing

@Suite struct MemoryBudgetTests {
    private let container = MemoryLimit(bytes: 1 << 30, source: .cgroup)

    private func configured(_ flags: String) throws -> NodeConfiguration {
        try settings("--dev " + flags).nodeConfiguration(available: container)
    }

    private func mebibytes(_ budget: MemoryBudget) -> [Int] {
        [budget.recordBytes, budget.etcdRequestBytes, budget.bufferBytes].map { $0 >> 20 }
    }

    @Test func budgetsFollowTheCgroupLimit() throws {
        let node = try configured("")
        #expect(node.memory.limit == container && node.warnings.isEmpty)
        #expect(mebibytes(node.memory) == [128, 64, 128])
        #expect(node.memory.replicaCapacity == 32_768 && node.memory.logBytes == 128 << 20)
    }

    @Test func theSettingReplacesIt() throws {
        let memory = try configured("--memory 256MiB").memory
        #expect(memory.limit == MemoryLimit(bytes: 256 << 20, source: .setting))
        #expect(mebibytes(memory) == [32, 16, 32])
        #expect(memory.replicaCapacity == 8_192)
        #expect(memory.valueCacheBytes == 32 << 20)
    }

    @Test func budgetsHaveCeilingsAndFloors() {
        let large = MemoryBudget(MemoryLimit(bytes: 64 << 30, source: .physical))
        #expect(mebibytes(large) == [128, 1_024, 1_024])
        #expect(large.valueCacheBytes == 8 << 30 && large.writtenValueBytes == 32 << 20)
        #expect(MemoryBudget(large.limit, valueCacheBytes: 1 << 30).writtenValueBytes == 1 << 30)
        let tiny = MemoryBudget(MemoryLimit(bytes: 4_096, source: .cgroup))
        #expect(mebibytes(tiny) == [16, 8, 16])
    }

    @Test func recordsTakeAnEighthWithTheirCacheUnlessTheyAreLimited() throws {
        #expect(try configured("").memory.recordCacheBytes == 0)
        let large = MemoryLimit(bytes: 8 << 30, source: .physical)
        #expect(MemoryBudget(large).recordCacheBytes == 896 << 20)
        #expect(MemoryBudget(large, recordBytes: 64 << 20).recordCacheBytes == 0)
    }

    @Test func explicitSettingsWin() throws {
        let node = try configured(
            "--memory 256MiB --record-memory-bytes 64MiB --max-request-bytes 4MiB"
        )
        #expect(mebibytes(node.memory) == [64, 16, 32] && node.warnings.isEmpty)
        #expect(node.requestBytesMax == 4 << 20)
    }

    @Test func aRequestTakesAtMostASixtyFourthOfTheMemory() throws {
        let node = try configured("--memory 256MiB --max-request-bytes 9MiB")
        #expect(node.requestBytesMax == 4 << 20)
        #expect(node.warnings.map(\.setting) == ["--max-request-bytes"])
    }

    @Test(arguments: ["--memory", "--record-memory-bytes", "--value-cache-bytes"])
    func aSettingThatDoesNotFitIsAWarning(_ flag: String) throws {
        #expect(try configured("\(flag) 2GiB").warnings.map(\.setting) == [flag])
    }

    @Test(arguments: ["0", "-1GiB", "127MiB", "4G", "lots", "9999999999GiB"])
    func anInvalidSizeIsRejected(_ size: String) {
        #expect(throws: CLIError.self) { try configured("--memory \(size)") }
    }
}
