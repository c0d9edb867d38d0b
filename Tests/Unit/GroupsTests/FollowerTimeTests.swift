import MartletGroups
import MartletModel
import Testing

/// Followers answer LeaseTimeToLive from their own estimate of the group time.
@Suite struct FollowerTimeTests {
    @Test(arguments: [0, 20, 200]) func anOutageLeavesNoReplicaAhead(sleptTicks: Int) throws {
        let cluster = ShardCluster(nodes: 3)
        let old = cluster.electLeader()
        cluster.tick(40)
        cluster.grant(7, ttl: 30, at: old, as: 1)
        cluster.settle()
        cluster.tick(sleptTicks)
        cluster.stop(old)
        for member in cluster.members { member.isCutOff = true }
        cluster.tick(1_000)
        for member in cluster.members { member.isCutOff = false }
        try cluster.reboot(old)
        let leader = cluster.electLeader()
        cluster.tick(20)
        let time = cluster[leader].shard.groupTime(.defaultKeyspace).number
        for member in cluster.members {
            #expect(abs(member.shard.groupTime(.defaultKeyspace).number - time) <= 2_000)
        }
    }
}
