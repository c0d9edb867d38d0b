import MartletGroups
import MartletKeyspace
import MartletModel
import MartletRaftCore
import Testing

@Suite struct HistoryTests {
    private static func cluster(_ retention: HistoryRetention, nodes: UInt64 = 3) -> ShardCluster {
        var settings = ShardSettings()
        settings.historyRetention = retention
        return ShardCluster(nodes: nodes, settings: settings)
    }

    private static func compactRevision(_ cluster: ShardCluster, _ node: UInt64) -> Int64? {
        cluster[node].shard.keyspace(.defaultKeyspace)?.keyspace.compactRevision.number
    }

    private static func put(
        _ count: UInt64,
        from first: UInt64,
        at node: UInt64,
        _ cluster: ShardCluster
    ) {
        for number in first..<first + count { cluster.put("k", "new", at: node, as: number) }
        cluster.settle()
    }

    /// 40 ticks are kept, and looked at every 4.
    @Test func whatIsOlderThanThePeriodIsForgottenEvenAtRest() {
        let cluster = Self.cluster(.period(nanoseconds: 2_000_000_000))
        let leader = cluster.electLeader()
        Self.put(5, from: 1, at: leader, cluster)
        cluster.tick(30)
        Self.put(5, from: 6, at: leader, cluster)
        #expect(Self.compactRevision(cluster, leader) == Keyspace.neverCompacted.number)
        cluster.tick(20)
        #expect(Self.compactRevision(cluster, leader) == 6)
        cluster.tick(60)
        for node: UInt64 in 1...3 { #expect(Self.compactRevision(cluster, node) == 11) }
        let index = cluster[leader].shard.status(.defaultKeyspace)?.lastIndex
        cluster.tick(200)
        #expect(cluster[leader].shard.status(.defaultKeyspace)?.lastIndex == index)
    }

    @Test func aNewLeaderKnowsHowOldTheHistoryIs() {
        let cluster = Self.cluster(.period(nanoseconds: 20_000_000_000))
        let old = cluster.electLeader()
        Self.put(5, from: 1, at: old, cluster)
        cluster.tick(350)
        cluster[old].isCutOff = true
        cluster.tick(140)
        let new = cluster.follower(of: old)
        #expect(Self.compactRevision(cluster, new) == 6)
    }

    @Test(arguments: [HistoryRetention.revisions(.max), .period(nanoseconds: .max)])
    func whoKeepsAsMuchAsCanBeSaidKeepsEverything(retention: HistoryRetention) {
        let cluster = Self.cluster(retention, nodes: 1)
        let leader = cluster.electLeader()
        Self.put(5, from: 1, at: leader, cluster)
        cluster.tick(210)
        #expect(Self.compactRevision(cluster, leader) == Keyspace.neverCompacted.number)
    }

    @Test func aNumberOfRevisionsIsKept() {
        let cluster = Self.cluster(.revisions(100), nodes: 1)
        let leader = cluster.electLeader()
        Self.put(105, from: 1, at: leader, cluster)
        cluster.tick(110)
        #expect(Self.compactRevision(cluster, leader) == Keyspace.neverCompacted.number)
        Self.put(10, from: 106, at: leader, cluster)
        cluster.tick(110)
        #expect(Self.compactRevision(cluster, leader) == 16)
    }
}
