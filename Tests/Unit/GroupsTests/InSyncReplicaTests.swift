import MartletController
import MartletGroups
import MartletModel
import Testing

/// A partition on nodes 1 to 3, led by node 1; node 4 has no replica.
@Suite struct InSyncReplicaTests {
    private let cluster = ShardCluster(nodes: 4)
    private let partition = GroupID(1024)

    init() { cluster.createTopic(replicas: 3, at: 1) }

    /// The distinct answers of nodes 1, 2 and 4.
    private var inSync: Set<[UInt64]> {
        let shards = [1, 2, 4].map { cluster[$0].shard }
        guard let record = shards[0].metadata?.replicatedGroup(partition) else { return [] }
        return Set(shards.map { $0.inSyncReplicas(of: record).map(\.number) })
    }

    private func produceAndAwaitAll() {
        cluster.produce(1, to: partition, at: 1)
        cluster[1].shard.awaitReplication(of: partition, on: 3, for: Waiter(client: 1, request: 7))
        cluster.tick(5)
    }

    private func resumeDisk() {
        cluster[3].isDiskHanging = false
        cluster.finishAppend(at: 3)
    }

    @Test func aDeadNodeLeavesAnIdlePartitionAndReturns() {
        cluster.tick(300)
        #expect(inSync == [[1, 2, 3]])
        cluster[3].isCutOff = true
        cluster.tick(70)
        #expect(inSync == [[1, 2]])
        #expect(cluster[4].shard.downMembers == [NodeID(3)])
        #expect(!cluster[3].shard.reachesMajority)
        cluster[3].isCutOff = false
        cluster.tick(50)
        #expect(inSync == [[1, 2, 3]])
    }

    @Test func aLiveFollowerLeavesAfterLaggingForTenSeconds() {
        cluster[3].isDiskHanging = true
        cluster.produce(1, to: partition, at: 1)
        cluster.tick(190)
        #expect(inSync == [[1, 2, 3]])
        cluster.tick(50)
        #expect(inSync == [[1, 2]])
        resumeDisk()
        cluster.tick(30)
        #expect(inSync == [[1, 2, 3]])
    }

    @Test func aReturningNodeMustCatchUpFirst() {
        cluster[3].isCutOff = true
        cluster.tick(70)
        cluster.produce(1, to: partition, at: 1)
        cluster.tick(30)
        cluster[3].isDiskHanging = true
        cluster[3].isCutOff = false
        cluster.tick(50)
        #expect(inSync == [[1, 2]])
    }

    @Test func aLeaderWithoutAMajorityIsForgottenEverywhere() {
        cluster.tick(300)
        #expect(cluster[4].shard.leader(of: partition)?.node == NodeID(1))
        cluster[2].isCutOff = true
        cluster[3].isCutOff = true
        cluster.tick(220)
        #expect(cluster[4].shard.leader(of: partition) == nil)
    }

    @Test func anAcknowledgementCanWaitForEveryReplica() {
        cluster[3].isDiskHanging = true
        produceAndAwaitAll()
        #expect(cluster.answer(at: 1, to: 7) == nil)
        resumeDisk()
        cluster.settle()
        #expect(cluster.answer(at: 1, to: 7) == "replicated")
    }

    @Test func theWaitFailsWhenAReplicaDies() {
        cluster[3].isCutOff = true
        produceAndAwaitAll()
        cluster.tick(60)
        #expect(cluster.answer(at: 1, to: 7) == "timedOut")
    }
}
