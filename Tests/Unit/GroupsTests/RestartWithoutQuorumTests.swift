import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import Testing

@Suite struct RestartWithoutQuorumTests {
    private func isolateAndReboot(_ node: UInt64, in cluster: ShardCluster) throws {
        for other in cluster.members { other.isCutOff = true }
        try cluster.reboot(node)
        cluster.tick(2)
    }

    @Test(arguments: [true, false])
    func theLastWriteIsAppliedAgain(onLeader: Bool) throws {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        cluster.put("key", "last", at: leader, as: 1)
        cluster.settle()
        cluster.tick(2)
        let survivor = onLeader ? leader : cluster.follower(of: leader)
        try isolateAndReboot(survivor, in: cluster)
        #expect(cluster.value(of: "key", at: survivor) == "last")
    }

    @Test func anUncommittedWriteIsNotApplied() throws {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        cluster.tick(2)
        cluster[leader].isCutOff = true
        cluster.put("key", "uncommitted", at: leader, as: 1)
        cluster.tick(3)
        try isolateAndReboot(leader, in: cluster)
        #expect(cluster.value(of: "key", at: leader) == nil)
    }

    @Test func aStreamOfWritesGetsNoExtraAppends() {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        cluster.tick(40)
        let before = cluster[leader].appended.count
        for request in 1...10 as ClosedRange<UInt64> {
            cluster.put("key", "value", at: leader, as: request)
            cluster.settle()
            cluster.tick()
        }
        #expect(cluster[leader].appended.count == before + 10)
        cluster.tick(40)
        #expect(cluster[leader].appended.count == before + 11)
    }

    @Test func partitionsOpenAlthoughTheControlLogHasAnUncommittedTail() throws {
        let cluster = ShardCluster(nodes: 3)
        cluster.createTopic(replicas: 3, at: 1)
        let topic = try #require(cluster[1].shard.metadata?.topic(named: "orders"))
        let partition = topic.partitions[0].group
        let leader = try #require(cluster[1].shard.status(.control)?.leader?.number)
        cluster.produce(3, to: partition, at: topic.partitions[0].replicas[0].number)
        cluster.tick(10)
        let applied = try #require(cluster[leader].shard.status(partition)?.appliedIndex)
        cluster[leader].isCutOff = true
        cluster[leader].shard.propose(.topicDropped("orders"))
        cluster.settle()
        try isolateAndReboot(leader, in: cluster)
        #expect(cluster[leader].shard.controlPlane.cluster.isReplaying)
        #expect(cluster[leader].shard.status(partition)?.appliedIndex == applied)
    }
}
