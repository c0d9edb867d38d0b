import MartletController
import MartletGroups
import MartletModel
import MartletRaftCore
import Testing

/// Elections that a refused connection starts.
@Suite struct FailoverTests {
    private func refuse(_ leader: UInt64, to nodes: [UInt64], in cluster: ShardCluster) {
        for node in nodes { cluster[node].shard.engine.failOver(from: NodeID(leader)) }
        cluster.settle()
    }

    private func term(at node: UInt64, in cluster: ShardCluster) -> Term? {
        cluster[node].shard.status(.defaultKeyspace)?.term
    }

    /// The survivors of an idle group notice together, or one after the other in either order.
    @Test(arguments: [3, 5] as [UInt64], 0..<3)
    func oneElectionReplacesADeadLeaderWithoutATick(size: UInt64, order: Int) {
        let cluster = ShardCluster(nodes: size)
        let leader = cluster.electLeader()
        cluster.tick(60)
        let others = (1...size).filter { $0 != leader }
        cluster[leader].isCutOff = true
        let rounds: [[[UInt64]]] = [[others], others.map { [$0] }, others.reversed().map { [$0] }]
        for nodes in rounds[order] { refuse(leader, to: nodes, in: cluster) }
        cluster.put("k", "v", at: others[0], as: 1)
        cluster.settle()
        #expect(cluster.answer(at: others[0], to: 1) == "revision 2")
        #expect(term(at: others[0], in: cluster) == term(at: leader, in: cluster)?.next)
    }

    @Test(arguments: 0..<2)
    func requestsThatTheDeadLeaderWasSentAreRepeated(lagging: Int) throws {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        let others = (1...3).filter { $0 != leader }
        let node = others[lagging]
        cluster[node].isDeafTo = [NodeID(leader)]
        cluster.put("k", "v", at: leader, as: 1)
        cluster.settle()
        cluster[leader].isCutOff = true
        cluster.put("k", "w", at: node, as: 2)
        let engine = cluster[node].shard.engine
        let replica = try #require(engine.replicas[.defaultKeyspace])
        engine.reads.read(replica, for: Waiter(client: 1, request: 3))
        cluster.settle()
        refuse(leader, to: others, in: cluster)
        let answers = [2, 3].map { cluster.answer(at: node, to: $0) }
        #expect(answers == ["revision 3", "readable"])
    }

    /// The idle leader must wake, or the third node would soon take its silence for a failure.
    @Test func aFirewallInFrontOfOneFollowerDeposesNobody() {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        cluster.tick(60)
        let (node, before) = (cluster.follower(of: leader), term(at: leader, in: cluster))
        cluster[leader].isDeafTo = [NodeID(node)]
        refuse(leader, to: [node], in: cluster)
        #expect(cluster[node].shard.status(.defaultKeyspace)?.leader == NodeID(leader))
        cluster.tick(60)
        #expect((1...3).allSatisfy { term(at: $0, in: cluster) == before })
    }

    @Test func aLeaseKeepsItsTimeWhenALiveLeaderIsDeposed() {
        let cluster = ShardCluster(nodes: 3)
        let leader = cluster.electLeader()
        cluster.grant(7, ttl: 5, at: leader, as: 1)
        cluster.put("lock", "held", lease: 7, at: leader, as: 2)
        cluster.settle()
        let others = (1...3).filter { $0 != leader }
        cluster[leader].isCutOff = true
        refuse(leader, to: others, in: cluster)
        let held = [99, 60].map { ticks in
            cluster.tick(ticks)
            return cluster.value(of: "lock", at: others[0]) != nil
        }
        #expect(held == [true, false])
    }
}
