import MartletGroups
import MartletModel
import MartletStorage
import Testing

@Suite struct KeyBatchingTests {
    /// Each put arrives in a turn of its own, while the followers do not answer.
    @Test func hundredsOfPutsInProgressShareFewRounds() {
        var settings = ShardSettings()
        settings.batchDelayNanoseconds = 2_000_000
        let cluster = ShardCluster(nodes: 3, settings: settings)
        let leader = cluster.electLeader()
        cluster.tick(5)
        // A slow commit gives the leader a latency to wait for.
        cluster[leader].isDeaf = true
        cluster.put("key", "first", at: leader, as: 0)
        cluster.settle()
        cluster[leader].isDeaf = false
        cluster.tick(2)
        cluster[leader].isDeaf = true
        cluster[leader].appended = []
        let value = ByteSlice([UInt8](repeating: 7, count: 256))
        for request in UInt64(1)...400 {
            cluster.put("key", value, at: leader, as: request)
            cluster.settle()
        }
        let sizes = cluster[leader].appended.map(\.entries.count)
        #expect(sizes.count <= 4 && sizes.reduce(0, +) >= 384)
    }
}
