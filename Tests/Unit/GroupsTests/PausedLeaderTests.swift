import MartletController
import MartletGroups
import MartletModel
import Testing

/// A leader that was paused, and does not know that it was replaced.
@Suite struct PausedLeaderTests {
    private let cluster = ShardCluster(nodes: 5)
    private let partition = GroupID(1024)

    private func move(to nodes: [UInt64]) {
        cluster[4].shard.propose(
            .partitionMoved(topic: "orders", partition: 0, to: nodes.map { NodeID($0) })
        )
    }

    private var record: ReplicatedGroup? {
        cluster[4].shard.metadata?.topic(named: "orders")?.partitions.first
    }

    /// Of the partition on 1, 2 and 3; then node 5 is down and node 1 sleeps.
    private func begin() {
        cluster.createTopic(replicas: 3, at: 4)
        #expect(cluster[1].shard.status(partition)?.isLeader == true)
        cluster[5].isCutOff = true
        cluster[1].isDeaf = true
        cluster[1].isMute = true
        cluster[1].pace = .max
        cluster.tick(100)
        for number: UInt64 in 2...4 {
            let waiter = Waiter(client: 1, request: number)
            cluster[number].shard.transferLeadership(of: .control, to: NodeID(4), for: waiter)
        }
        cluster.tick(20)
    }

    /// It has the members that are wanted, as far as it knows; but the others have written without it,
    /// to a node that would now delete everything.
    @Test func doesNotConcludeAMoveBackToWhereItLeftTheGroup() {
        begin()
        move(to: [2, 3, 4])
        cluster.tick(200)
        #expect(cluster[4].shard.members(partition)?.voters == [2, 3, 4].map { NodeID($0) })
        move(to: [1, 2, 3])
        cluster[1].isDeafTo = [NodeID(2), NodeID(3)]
        cluster[1].isDeaf = false
        cluster[1].isMute = false
        cluster[1].pace = 1
        cluster.tick(12)
        #expect(cluster[1].shard.metadata == cluster[4].shard.metadata)
        #expect(record?.replicas == [1, 2, 3].map { NodeID($0) })
        #expect(record?.moves.areUnderWay == true)
        #expect(cluster[4].shard.status(partition) != nil)
        cluster[1].isDeafTo = []
        cluster.tick(300)
        #expect(record?.moves.areUnderWay == false)
        #expect(cluster[1].shard.members(partition)?.voters == [1, 2, 3].map { NodeID($0) })
    }
}
