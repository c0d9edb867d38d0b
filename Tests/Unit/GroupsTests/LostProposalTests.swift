import MartletGroups
import MartletModel
import MartletRaftCore
import Testing

@Suite struct LostProposalTests {
    /// One write each at a follower and at the leader, and the leader is gone before it hears of the
    /// one or tells of the other.
    private func loseLeader(_ cluster: ShardCluster) -> (old: UInt64, origin: UInt64) {
        let old = cluster.electLeader()
        cluster.tick(2)
        let origin = cluster.follower(of: old)
        cluster[old].isCutOff = true
        cluster.put("a", "1", at: origin, as: 1)
        cluster.put("b", "2", at: old, as: 2)
        cluster.settle()
        return (old, origin)
    }

    @Test func whatADeadLeaderTookWithItGoesToTheNextOne() {
        let cluster = ShardCluster(nodes: 3)
        let (_, origin) = loseLeader(cluster)
        #expect(cluster.answer(at: origin, to: 1) == nil)
        _ = cluster.electLeader()
        cluster.tick(3)
        #expect(cluster.answer(at: origin, to: 1) == "revision 2")
    }

    @Test func aLeaderThatComesBackProposesItsOwnAgainOnceEach() {
        let cluster = ShardCluster(nodes: 3)
        let (old, origin) = loseLeader(cluster)
        _ = cluster.electLeader()
        cluster.tick(3)
        cluster[old].isCutOff = false
        cluster.tick(6)
        #expect(cluster.answer(at: old, to: 2) == "revision 3")
        cluster.put("c", "3", at: origin, as: 3)
        cluster.tick(2)
        #expect(cluster.answer(at: origin, to: 3) == "revision 4")
    }

    /// Nobody tells a learner of the next leader, and it stands for no election: whatever it sends to the
    /// last one comes back.
    @Test func whatComesBackAgainAndAgainIsRefusedInTheEnd() {
        let configuration = GroupConfiguration(
            voters: (1...3).map { ReplicaID($0) },
            learners: [ReplicaID(4)]
        )
        let cluster = ShardCluster(nodes: 4, seeds: GroupSeed.ofNewCluster(configuration))
        let old = cluster.electLeader()
        cluster.tick(2)
        cluster[4].isDeafTo = Set((1...3).filter { $0 != old }.map { NodeID($0) })
        cluster[old].shard.transferLeadership(
            of: .defaultKeyspace,
            to: NodeID(cluster.follower(of: old)),
            for: Waiter(client: 2, request: 7)
        )
        cluster.tick(5)
        #expect(cluster.answer(at: old, to: 7) == "leadershipTransferred")
        #expect(cluster[4].shard.status(.defaultKeyspace)?.leader == NodeID(old))
        cluster.put("a", "1", at: 4, as: 1)
        cluster.tick(2 * ShardSettings().requestTimeoutTicks)
        #expect(cluster.answer(at: 4, to: 1) == "noLeader")
    }

    @Test func whatTheOldLeaderHadCommittedIsNotProposedAgain() {
        let cluster = ShardCluster(nodes: 3)
        let old = cluster.electLeader()
        cluster.tick(2)
        let origin = cluster.follower(of: old)
        let other: UInt64 = 6 - old - origin
        cluster[origin].isDeaf = true
        cluster.put("a", "1", at: origin, as: 1)
        cluster.settle()
        #expect(cluster.answer(at: origin, to: 1) == nil)
        cluster[old].isCutOff = true
        cluster[origin].isDeaf = false
        _ = cluster.electLeader()
        cluster.tick(3)
        #expect(cluster.answer(at: origin, to: 1) == "revision 2")
        cluster.put("b", "2", at: other, as: 2)
        cluster.tick(2)
        #expect(cluster.answer(at: other, to: 2) == "revision 3")
    }
}
