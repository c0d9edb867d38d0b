import MartletGroups
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStorage
import Testing

@Suite struct WitnessedReadTests {
    private let waiter = Waiter(client: 1, request: 9)

    /// Returns a cluster whose keyspace is awake, and one of its followers.
    private func makeCluster(nodes: UInt64) -> (ShardCluster, leader: UInt64, follower: UInt64) {
        let cluster = ShardCluster(nodes: nodes)
        let leader = cluster.electLeader()
        cluster.tick(5)
        cluster.put("a", "1", at: leader, as: 1)
        cluster.settle()
        for member in cluster.members { member.sent = [] }
        return (cluster, leader, cluster.follower(of: leader))
    }

    @Test(arguments: zip([UInt64(3), 5], [2, 10]))
    func aFollowersReadTakesARoundOnlyIfTwoAreNoQuorum(nodes: UInt64, frameCount: Int) {
        let (cluster, _, follower) = makeCluster(nodes: nodes)
        cluster[follower].shard.read(.defaultKeyspace, for: waiter)
        cluster.settle()
        #expect(cluster.answer(at: follower, to: 9) == "readable")
        #expect(cluster.members.flatMap(\.sent).count == frameCount)
    }

    /// The follower has entered a later term, whose leader may have committed more.
    @Test func aReplyFromAnEarlierTermServesNoRead() throws {
        let (cluster, leader, follower) = makeCluster(nodes: 3)
        let (shard, other) = (cluster[follower].shard, 6 - leader - follower)
        cluster[follower].isDeaf = true
        shard.read(.defaultKeyspace, for: waiter)
        cluster.settle()
        let reply = try #require(cluster[leader].sent.last).bytes.joined
        let heartbeat = Message(
            source: ReplicaID(other),
            target: ReplicaID(follower),
            term: Term(100),
            body: .heartbeat(Heartbeat(commitIndex: .zero, round: nil))
        )
        shard.engine.receive(
            .raft(.defaultKeyspace, heartbeat),
            for: .defaultKeyspace,
            from: NodeID(other)
        )
        shard.receive(reply, from: NodeID(leader))
        cluster.settle()
        #expect(cluster.answer(at: follower, to: 9) == nil)
    }
}
