import Bytes
import Groups
import Model
import Testing

/// The clock by which leases, sessions and transactions end.
@Suite struct GroupTimeTests {
    /// A session that was extended while the time was set back would end at the next leap.
    @Test func aSlowCommitDoesNotSetTheLeaderBack() {
        let cluster = TestCluster(nodes: 1)
        let leader = cluster.electLeader()
        var time: GroupTime { cluster[leader].shard.groupTime(.defaultKeyspace) }
        cluster.tick(5)
        cluster[leader].isDiskHanging = true
        cluster.put("key", "value", at: leader, as: 1)
        let stamp = time
        cluster.tick(5)
        let before = time
        #expect(before > stamp)
        #expect(cluster.value(of: "key", at: leader) == nil)
        cluster[leader].isDiskHanging = false
        cluster.finishAppend(at: leader)
        cluster.settle()
        #expect(cluster.value(of: "key", at: leader) == "value")
        #expect(time == before)
    }
}
