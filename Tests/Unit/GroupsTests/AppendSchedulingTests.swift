import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import Testing

@Suite struct AppendSchedulingTests {
    @Test func aPutAndAQuietPartitionOvertakeABacklog() throws {
        let cluster = ShardCluster(nodes: 1)
        cluster.createTopic(partitions: 2, replicas: 1, at: 1)
        let node = cluster[1]
        let groups = node.shard.engine.replicas.map(\.id).sorted().suffix(2)
        let (busy, quiet) = try (#require(groups.first), #require(groups.last))
        node.shard.engine.journal.boundBulk(to: 1_000...1_000)
        node.isDiskHanging = true
        cluster.put("k", "v", at: 1, as: 1)
        cluster.settle()
        for _ in 0..<5 { cluster.produce(1, to: busy, at: 1) }
        cluster.produce(1, to: quiet, at: 1)
        cluster.put("k", "w", at: 1, as: 2)
        cluster.settle()
        (node.isDiskHanging, node.appended) = (false, [])
        cluster.finishAppend(at: 1)
        cluster.settle()
        let appends = node.appended.map { $0.entries.map(\.group) }
        let expected: [[GroupID]] = [
            [.defaultKeyspace], [busy, quiet], [busy, busy], [busy, busy],
        ]
        #expect(appends == expected)
        #expect(node.streamCompletions.count == 6)
    }

    /// The batch has about 600 bytes, and a sixteenth of the smallest slice may accompany a put.
    @Test(arguments: [(4_000, [1, 1]), (16_000, [2])])
    func onlyAFewRecordsShareAnAppendWithAPut(sliceBytes: Int, entryCounts: [Int]) throws {
        let cluster = ShardCluster(nodes: 1)
        cluster.createTopic(partitions: 1, replicas: 1, at: 1)
        let node = cluster[1]
        let partition = try #require(node.shard.engine.replicas.map(\.id).max())
        node.shard.engine.journal.boundBulk(to: sliceBytes...sliceBytes)
        node.isDiskHanging = true
        cluster.put("k", "v", at: 1, as: 1)
        cluster.settle()
        cluster.produce(1, to: partition, at: 1)
        cluster.put("k", "w", at: 1, as: 2)
        cluster.settle()
        (node.isDiskHanging, node.appended) = (false, [])
        cluster.finishAppend(at: 1)
        cluster.settle()
        #expect(node.appended.map(\.entries.count) == entryCounts)
        #expect(node.appended.first?.entries.last?.group == .defaultKeyspace)
    }

    @Test func onlyASustainedRateCountsAsLoad() throws {
        var settings = ShardSettings()
        settings.loadedBytesPerSecond = 20_000
        let cluster = ShardCluster(nodes: 1, settings: settings)
        cluster.createTopic(partitions: 1, replicas: 1, at: 1)
        let node = cluster[1]
        let partition = try #require(node.shard.engine.replicas.map(\.id).max())
        func isUnderLoad(afterBatches count: Int) -> Bool? {
            for _ in 0..<count {
                cluster.produce(1, to: partition, at: 1)
                cluster.settle()
            }
            return node.appended.last?.isUnderLoad
        }
        #expect(isUnderLoad(afterBatches: 2) == false)
        #expect(isUnderLoad(afterBatches: 50) == true)
        cluster.tick(200)
        #expect(isUnderLoad(afterBatches: 2) == false)
    }

    @Test func aFollowersRepliesCostItNoTurns() {
        let cluster = ShardCluster(nodes: 3)
        cluster.createTopic(partitions: 2, replicas: 3, at: 1)
        let (node, led, followed) = (cluster[1], GroupID(1024), GroupID(1025))
        node.shard.engine.journal.boundBulk(to: 1...1)
        node.isDiskHanging = true
        cluster.produce(1, to: led, at: 1)
        for _ in 0..<3 {
            cluster.produce(1, to: led, at: 1)
            cluster.produce(1, to: followed, at: 2)
            cluster.tick(2)
        }
        (node.isDiskHanging, node.appended) = (false, [])
        cluster.finishAppend(at: 1)
        cluster.settle()
        let order = node.appended.flatMap(\.entries).map(\.group).filter { $0 > .lastReserved }
        #expect(order == [led, followed, led, followed, led, followed])
    }
}
