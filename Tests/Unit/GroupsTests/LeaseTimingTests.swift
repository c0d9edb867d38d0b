import MartletGroups
import MartletKeyspace
import MartletModel
import MartletRaftCore
import Testing

/// Leases expire at their TTL, whatever the load.
@Suite struct LeaseTimingTests {
    private func leaseCount(_ cluster: ShardCluster) -> Int? {
        cluster[1].shard.keyspace(.defaultKeyspace)?.keyspace.leases.count
    }

    @Test func slowCommitsDoNotExtendALease() {
        let cluster = ShardCluster(nodes: 1)
        _ = cluster.electLeader()
        cluster.grant(1, ttl: 5, at: 1, as: 1)
        cluster.settle()
        // Each round takes two ticks of 50 ms, one of them spent in a sync.
        for round: UInt64 in 1...51 {
            cluster[1].isDiskHanging = true
            cluster.put("key", "value", at: 1, as: 1 + round)
            cluster.settle()
            cluster.tick()
            cluster[1].isDiskHanging = false
            cluster.finishAppend(at: 1)
            cluster.settle()
            cluster.tick()
            if round < 50 { #expect(leaseCount(cluster) == 1) }
        }
        #expect(leaseCount(cluster) == 0)
    }

    @Test func manyBatchesOfLeasesExpireWithinOneTick() {
        let cluster = ShardCluster(nodes: 1)
        _ = cluster.electLeader()
        for lease in 1...3_500 { cluster.grant(Int64(lease), ttl: 5, at: 1, as: UInt64(lease)) }
        cluster.tick(99)
        #expect(leaseCount(cluster) == 3_500)
        cluster.tick()
        #expect(leaseCount(cluster) == 0)
    }

    @Test func anExpiryRejectedUnderOverloadIsRetriedAtTheNextTick() {
        var settings = ShardSettings()
        settings.raft.uncommittedBytesMax = 100
        let cluster = ShardCluster(nodes: 1, settings: settings)
        _ = cluster.electLeader()
        cluster.grant(1, ttl: 2, at: 1, as: 1)
        cluster.tick(39)
        cluster[1].isDiskHanging = true
        cluster.put("key", ByteSlice([UInt8](repeating: 1, count: 200)), at: 1, as: 2)
        cluster.tick(2)
        cluster[1].isDiskHanging = false
        cluster.finishAppend(at: 1)
        cluster.settle()
        #expect(leaseCount(cluster) == 1)
        cluster.tick()
        #expect(leaseCount(cluster) == 0)
    }
}
