import MartletModel
import Testing

@testable import MartletGroups

/// From when on partitions are flushed for the memory's sake.
@Suite struct RecordMemoryTests {
    private static let memoryBytes = 400_000

    /// How many eighths of the memory are in use when the first flush of new records begins.
    private func eighthsAtFlush(partitions count: Int) throws -> Int {
        var settings = ShardSettings()
        settings.recordMemoryBytes = Self.memoryBytes
        let cluster = ShardCluster(nodes: 1, settings: settings)
        cluster.createTopic(partitions: count, replicas: 1, at: 1)
        cluster.tick(100)
        cluster.finishSaves(at: 1)
        let partitions = cluster[1].shard.groupIDs.filter { $0 > .lastReserved }
        let isFlushed = (0..<2_000).contains { turn in
            cluster.produce(1, to: partitions[turn % count], at: 1)
            cluster.tick()
            return cluster[1].snapshotJobs.contains { if case .flush = $0 { true } else { false } }
        }
        try #require(isFlushed)
        return cluster[1].shard.recordBytes * 8 / Self.memoryBytes
    }

    @Test func aFewPartitionsLeaveHalfOfItForWhatComesMeanwhile() throws {
        #expect(try eighthsAtFlush(partitions: 3) == 4)
    }

    @Test func manyTakeMoreSoThatTheirFlushesAreLonger() throws {
        #expect(try eighthsAtFlush(partitions: PartitionLimits.recordHoldersMany) == 5)
    }
}
