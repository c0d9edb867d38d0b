import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Partitions that go from some nodes to others.
@Suite struct MoveTests {
    private let cluster = ShardCluster(nodes: 3)
    private let partition = GroupID(1024)

    init() {
        cluster.createTopic(replicas: 2, at: 1)
    }

    private func askForMove(to nodes: [UInt64], at node: UInt64 = 1) {
        cluster[node].shard.propose(
            .partitionMoved(topic: "orders", partition: 0, to: nodes.map { NodeID($0) })
        )
    }

    private func move(to nodes: [UInt64]) {
        askForMove(to: nodes)
        cluster.tick(200)
        deleteSnapshots()
        cluster.tick(200)
    }

    /// What the disks owe.
    private func deleteSnapshots() {
        for member in cluster.members {
            for case .drop(let group) in member.snapshotJobs {
                member.shard.completed(.snapshotsDropped(group))
            }
            member.snapshotJobs = []
        }
    }

    private var holders: [UInt64] {
        cluster.nodes.map(\.number).filter {
            cluster[$0].shard.groupIDs.contains(partition)
        }
    }

    private var record: ReplicatedGroup? {
        cluster[1].shard.metadata?.topic(named: "orders")?.partitions.first
    }

    @Test func aPartitionIsWhereItWasPlaced() {
        #expect(holders == [1, 2])
        #expect(cluster[1].shard.leader(of: partition)?.node == NodeID(1))
    }

    @Test func itGoesWhereItIsToBeAndLeavesNothingBehind() {
        let index = cluster[1].shard.status(partition)?.commitIndex ?? .zero
        move(to: [3, 2])
        #expect(holders == [2, 3])
        #expect(record?.moves.areUnderWay == false)
        #expect(record?.replicas == [NodeID(3), NodeID(2)])
        #expect((cluster[3].shard.status(partition)?.commitIndex ?? .zero) > index)
        for number: UInt64 in 1...3 {
            #expect(cluster[number].shard.leader(of: partition)?.node == NodeID(3))
        }
    }

    @Test func itMayComeBack() {
        move(to: [3])
        #expect(holders == [3])
        move(to: [1])
        #expect(holders == [1])
        #expect(cluster[1].shard.status(partition)?.isLeader == true)
        #expect(cluster[1].shard.members(partition)?.voters == [NodeID(1)])
    }

    /// The disk must have forgotten the first replica, snapshots too, before there is a second.
    @Test func itDoesNotComeBackBeforeItHasGone() {
        askForMove(to: [3])
        cluster.tick(200)
        #expect(holders == [3])
        askForMove(to: [1, 3], at: 2)
        cluster.tick(200)
        #expect(holders == [3])
        deleteSnapshots()
        cluster.tick(200)
        #expect(holders == [1, 3])
        #expect(record?.moves.areUnderWay == false)
    }

    /// Else somebody who was away since, with a log of the past, would be elected by empty replicas.
    @Test func whoHasComeBackHasNoVoiceUntilItIsRepaired() {
        move(to: [3])
        cluster[3].isCutOff = true
        cluster.tick(100)
        askForMove(to: [1, 2])
        cluster.tick(20)
        #expect(cluster[1].shard.groupIDs.contains(partition))
        #expect(cluster[1].shard.status(partition)?.isDamaged == true)
        // Nobody is to be alarmed by that.
        cluster.tick(400)
        #expect(cluster[1].shard.damagedGroupCount == 0)
        #expect(cluster[1].shard.haltedGroupCount == 0)
        cluster[3].isCutOff = false
        cluster.tick(400)
        #expect(holders == [1, 2])
        #expect(cluster[1].shard.status(partition)?.isDamaged == false)
    }

    /// The control group's log begins with the partition elsewhere.
    @Test func aStartKeepsWhatHasComeToItsNode() throws {
        cluster.produce(5, to: partition, at: 1)
        move(to: [3])
        try cluster.reboot(3)
        cluster.tick(400)
        #expect(holders == [3])
        #expect(cluster[3].drops == 0)
        #expect(cluster[3].shard.partition(partition)?.highWatermark == Offset(5))
    }

    /// It would have a vote and an empty log.
    @Test func aStartDoesNotFoundAgainWhatItsNodeGaveAway() throws {
        move(to: [3])
        try cluster.reboot(1, without: [partition])
        cluster[1].isCutOff = true
        cluster.tick(100)
        #expect(holders == [3])
    }

    /// What it has heard last may be long out of date, and others may count on its replica by now.
    @Test func aNodeThatCannotAskKeepsItsReplica() {
        askForMove(to: [1])
        for _ in 0..<200 where cluster[1].shard.members(partition)?.voters != [NodeID(1)] {
            cluster.tick()
        }
        cluster[2].isMute = true
        cluster.tick(400)
        let heard = cluster[2].shard.metadata?.replicatedGroup(partition)
        #expect(heard?.holders == [NodeID(1)])
        #expect(holders == [1, 2])
        askForMove(to: [1, 2])
        cluster.tick(100)
        cluster[2].isMute = false
        cluster.tick(400)
        #expect(cluster[2].drops == 0)
        #expect(cluster[1].shard.members(partition)?.voters == [NodeID(1), NodeID(2)])
    }

    /// The group would wait for a voter that has nothing.
    @Test func aLateWordOfAFormerReplicaMakesNoVoter() {
        cluster.produce(200, to: partition, at: 1)
        let late = cluster[2].sent.filter { $0.target == NodeID(1) }.suffix(5)
        move(to: [1])
        cluster[2].isCutOff = true
        askForMove(to: [1, 2])
        for _ in 0..<200 {
            for frame in late { cluster[1].shard.receive(frame.bytes.joined, from: NodeID(2)) }
            cluster.tick()
        }
        #expect(cluster[1].shard.isCaughtUp(NodeID(2), with: partition))
        #expect(cluster[1].shard.members(partition)?.voters == [NodeID(1)])
    }

    /// The group would stand still halfway.
    @Test func itIsNotLeftToAVoterThatIsDown() {
        move(to: [1, 2, 3])
        cluster[3].isCutOff = true
        cluster.tick(100)
        move(to: [3])
        #expect(cluster[1].shard.members(partition)?.voters == cluster.nodes)
        move(to: [])
        #expect(record?.moves.areUnderWay == false)
    }

    /// Between three voters and three there are never two.
    @Test func itBearsTheLossOfANodeWhileItMoves() {
        let cluster = ShardCluster(nodes: 5)
        cluster.createTopic(replicas: 3, at: 1)
        cluster[5].isCutOff = true
        cluster.tick(100)
        let target = [NodeID(1), NodeID(2), NodeID(5)]
        cluster[1].shard.propose(.partitionMoved(topic: "orders", partition: 0, to: target))
        cluster.tick(200)
        #expect(cluster[1].shard.members(partition)?.learners == [NodeID(5)])
        cluster[2].isCutOff = true
        cluster.tick(200)
        cluster.produce(1, to: partition, at: 1)
        #expect(cluster[1].shard.partition(partition)?.highWatermark == Offset(1))
    }

    /// It would come back without a voice, and nothing but the two others could give it one.
    @Test func aFounderThatHasNeverHeldItIsWaitedFor() {
        let cluster = ShardCluster(nodes: 5)
        cluster[5].isCutOff = true
        cluster.createTopic(replicas: 5, at: 1)
        cluster.tick(100)
        let target = [NodeID(1), NodeID(2), NodeID(5)]
        cluster[1].shard.propose(.partitionMoved(topic: "orders", partition: 0, to: target))
        cluster.tick(400)
        #expect(cluster[1].shard.members(partition)?.voters == target)
        var record: ReplicatedGroup? {
            cluster[1].shard.metadata?.topic(named: "orders")?.partitions.first
        }
        #expect(record?.moves.areUnderWay == true)
        cluster[5].isCutOff = false
        cluster.tick(400)
        #expect(record?.moves.areUnderWay == false)
    }

    /// Their nodes need it to answer clients and to deliver transaction markers.
    @Test func removedReplicasKnowTheLeaderWhileTheMoveWaits() throws {
        let cluster = ShardCluster(nodes: 5)
        cluster[5].isCutOff = true
        cluster.createTopic(replicas: 5, at: 1)
        cluster.tick(100)
        let target = [NodeID(2), NodeID(3), NodeID(5)]
        cluster[1].shard.propose(.partitionMoved(topic: "orders", partition: 0, to: target))
        cluster.tick(600)
        let status = try #require(cluster[2].shard.status(partition))
        let leader = try #require(status.leader)
        for number: UInt64 in [1, 4] {
            let shard = cluster[number].shard
            #expect(shard.groupIDs.contains(partition))
            #expect(shard.leader(of: partition)?.node == leader)
            #expect(shard.lastTerm(of: partition) == status.term)
        }
    }

    @Test func aMoveToANodeThatIsDownCanBeCalledOff() {
        cluster[3].isCutOff = true
        cluster.tick(50)
        move(to: [3, 2])
        #expect(record?.moves.areUnderWay == true)
        #expect(cluster[2].shard.status(partition)?.leader != nil)
        move(to: [])
        #expect(record?.moves.areUnderWay == false)
        #expect(record?.replicas == [NodeID(1), NodeID(2)])
        #expect(holders == [1, 2])
    }
}
