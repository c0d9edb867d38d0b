import MartletBytes
import MartletController
import MartletEtcdWire
import MartletKeyspaceModel
import MartletModel
import Testing

@testable import MartletControlPlane
@testable import MartletGroups

/// Nodes of two versions in one cluster.
@Suite struct LevelsTests {
    private let orders = ClusterRecord.topicCreated(
        TopicCreation(
            name: "orders",
            id: TopicID(high: 1, low: 1),
            partitionCount: 1,
            replicationFactor: 3
        )
    )

    private func foundedCluster() -> ShardCluster {
        let cluster = ShardCluster(nodes: 3, older: [3])
        let leader = cluster.electLeader()
        let members = cluster.nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }
        cluster[leader].shard.propose(.membersFounded(members))
        cluster.tick(5)
        // An older leader would take nothing that it does not know.
        if cluster[3].shard.status(.control)?.isLeader == true {
            let waiter = Waiter(client: 1, request: 0)
            cluster[3].shard.transferLeadership(of: .control, to: NodeID(1), for: waiter)
            cluster.tick(5)
        }
        return cluster
    }

    private func register(_ node: UInt64, _ level: FeatureLevel, in cluster: ShardCluster) {
        let record = NodeRecord(
            id: NodeID(node),
            name: "n\(node)",
            peerAddress: "n\(node):1",
            clientURLs: [],
            level: level
        )
        cluster[node].shard.propose(.nodeRegistered(record))
        cluster.tick(5)
    }

    private func ask(
        _ cluster: ShardCluster,
        _ record: ClusterRecord,
        as request: UInt64
    ) -> String? {
        cluster[1].shard.propose(record, for: Waiter(client: 1, request: request))
        cluster.tick(5)
        return cluster.answer(at: 1, to: request)
    }

    @Test func whatAnOlderNodeDoesNotKnowIsRefusedUntilItIsUpgraded() {
        let cluster = foundedCluster()
        register(3, .first, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        #expect(ask(cluster, orders, as: 1) == "olderNodes")
        #expect(ask(cluster, .keyspaceCreated("orders"), as: 2)?.hasPrefix("keyspace") == true)
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        register(3, .newest, in: cluster)
        #expect(ask(cluster, orders, as: 3)?.hasPrefix("topic") == true)
    }

    /// A level 5 node would fail such a transaction while the others apply it.
    @Test(arguments: [1, 2] as [UInt64])
    func aLargeTransactionWaitsForTheLastUpgrade(origin: UInt64) {
        let cluster = ShardCluster(nodes: 3)
        let members = cluster.nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }
        cluster[cluster.electLeader()].shard.propose(.membersFounded(members))
        cluster.tick(20)
        register(3, .placement, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        let puts = (0..<200).map {
            RequestOp(request: .requestPut(PutRequest(key: ByteSlice("k\($0)"), value: "v")))
        }
        func transact(as request: UInt64) -> String? {
            let (body, waiter) = (
                TxnRequest(success: puts).encoded, Waiter(client: 1, request: request)
            )
            cluster[origin].shard.propose(.largeTxn, body: body, to: .defaultKeyspace, for: waiter)
            cluster.tick(5)
            return cluster.answer(at: origin, to: request)
        }
        #expect(transact(as: 1) == "olderNodes")
        #expect(cluster.value(of: "k199", at: origin) == nil)
        register(3, .newest, in: cluster)
        #expect(transact(as: 2) == "ok")
        #expect(cluster.value(of: "k199", at: 3) == "v")
    }

    /// Else one node that was started by mistake would take from all clients what they have.
    @Test func whoIsOlderThanAllOthersDoesNotLowerWhatTheClusterCanDo() {
        let cluster = foundedCluster()
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        register(3, .first, in: cluster)
        #expect(cluster[1].shard.metadata?.node(NodeID(3)) == nil)
        #expect(ask(cluster, orders, as: 1)?.hasPrefix("topic") == true)
        #expect(cluster[3].shard.isStopped)
    }

    /// Who has just joined has heard of nobody yet, and forwards what an older node does not know.
    @Test func aLeaderDoesNotTakeWhatAnOlderNodeDoesNotKnow() {
        let cluster = foundedCluster()
        register(3, .first, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        let origin: UInt64 = cluster[1].shard.status(.control)?.isLeader == true ? 2 : 1
        cluster[origin].shard.controlPlane.cluster.local.commonLevel = .newest
        cluster[origin].shard.propose(orders, for: Waiter(client: 1, request: 1))
        cluster.tick(5)
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        cluster[origin].shard.controlPlane.cluster.local.commonLevel = .first
        cluster.tick(5)
        #expect(cluster.answer(at: origin, to: 1) == "olderNodes")
    }

    /// Its groups have yet to let it go, and may need its vote for that.
    @Test func whoIsRemovedCountsUntilNoGroupHasIt() {
        let cluster = foundedCluster()
        register(3, .first, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        cluster[1].shard.propose(.memberRemoved(NodeID(3)))
        cluster.settle()
        #expect(cluster[1].shard.metadata?.isRemoved(NodeID(3)) == true)
        let news = ClusterRecord.copiesThrottled(CopyThrottle(node: NodeID(0), bytesPerSecond: 1))
        cluster[1].shard.propose(news, for: Waiter(client: 1, request: 1))
        cluster.settle()
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        cluster.tick(40)
        #expect(cluster.answer(at: 1, to: 1) == "olderNodes")
        #expect(ask(cluster, news, as: 2) == "copiesThrottled")
    }

    /// Nobody knew its version; to skip the command would make its state another than the others'.
    @Test func aNodeStopsBeforeACommandThatItDoesNotKnow() throws {
        let cluster = foundedCluster()
        #expect(ask(cluster, orders, as: 1)?.hasPrefix("topic") == true)
        #expect(cluster[3].shard.isStopped)
        let index = try #require(
            cluster[3].facts.lazy.compactMap {
                if case .outdated(.control, let index) = $0 { index } else { nil }
            }.first
        )
        #expect(cluster[3].shard.status(.control)?.appliedIndex == index.previous)
        #expect(cluster[3].shard.metadata?.topics.isEmpty == true)
    }
}
