import MartletController
import MartletModel
import Testing

@Suite struct RemovalTests {
    private var controller = Controller()
    private var image: MetadataImage { controller.image }
    private var partitions: [ReplicatedGroup] { image.topic(named: "t")?.partitions ?? [] }
    private var placement: [[UInt64]] { partitions.map { $0.replicas.map(\.number) } }

    private mutating func found(members: UInt64) {
        let records = (1...members).map {
            MemberRecord(id: NodeID($0), peerURLs: ["http://n\($0):1"])
        }
        _ = controller.apply(.membersFounded(records))
    }

    private mutating func create(_ count: Int = 1, replicas: Int, down: [UInt64] = []) {
        let topic = TopicCreation(
            name: "t",
            id: TopicID(high: 1, low: 1),
            partitionCount: count,
            replicationFactor: replicas
        )
        _ = controller.apply(.withLiveness(down: down.map { NodeID($0) }, .topicCreated(topic)))
    }

    @discardableResult
    private mutating func step(
        _ step: RemovalStep,
        _ node: UInt64,
        down: [UInt64] = []
    ) -> MetadataDelta {
        controller.apply(
            .withLiveness(down: down.map { NodeID($0) }, .memberRemoval(NodeID(node), step))
        )
    }

    private mutating func conclude(_ groups: [ReplicatedGroup]) {
        for group in groups {
            _ = controller.apply(.moveConcluded(group.group, change: group.moves.changes))
        }
    }

    private mutating func foundWithCache(at level: FeatureLevel) {
        found(members: 3)
        for id in (1...3).map({ NodeID(UInt64($0)) }) {
            var node = NodeRecord(id: id, name: "n\(id.number)", peerAddress: "n:1", clientURLs: [])
            node.level = level
            _ = controller.apply(.nodeRegistered(node))
            _ = controller.apply(.cacheChanged(.joined(id)))
        }
    }

    @Test mutating func aMemberStaysUntilItHasLeftTheCache() {
        foundWithCache(at: .previousRelease)
        step(.begin, 1)
        step(.finish, 1)
        #expect(image.isLeaving(NodeID(1)))
        _ = controller.apply(.cacheChanged(.left(NodeID(1))))
        step(.finish, 1)
        #expect(image.isRemoved(NodeID(1)))
    }

    @Test(arguments: [true, false])
    mutating func aMemberThatIsDownOrOlderNeedNotLeaveTheCache(isDown: Bool) {
        foundWithCache(at: isDown ? .previousRelease : FeatureLevel(14))
        step(.begin, 1, down: isDown ? [1] : [])
        #expect(image.isRemoved(NodeID(1)))
    }

    @Test mutating func aMemberStaysUntilPartitionsAndCoordinatorsHaveMoved() {
        found(members: 4)
        create(replicas: 3)
        _ = controller.apply(.coordinatorsFounded)
        step(.begin, 1)
        #expect(placement == [[4, 2, 3]])
        conclude(partitions)
        step(.finish, 1)
        #expect(image.isLeaving(NodeID(1)))
        conclude(image.coordinators)
        step(.finish, 1)
        #expect(image.isRemoved(NodeID(1)))
        #expect(image.leavingMembers.isEmpty)
    }

    @Test mutating func aMemberWithoutReplicasGoesAtOnce() {
        found(members: 3)
        step(.begin, 3)
        #expect(image.isRemoved(NodeID(3)))
    }

    @Test mutating func losingAPartitionNeedsForce() {
        found(members: 3)
        create(6, replicas: 1)
        let before = image
        let delta = step(.begin, 3, down: [3])
        #expect(delta == .refused(.removalLosesData(["t/2", "t/5"])))
        #expect(image == before)
        step(.force, 3, down: [3])
        #expect(image.isRemoved(NodeID(3)))
    }

    @Test mutating func forceStillHandsOverALiveMembersReplicas() {
        found(members: 3)
        create(replicas: 1)
        step(.force, 1)
        step(.finish, 1)
        step(.finish, 1, down: [1])
        #expect(image.isLeaving(NodeID(1)))
    }

    @Test mutating func aDeadMemberCountsAsMissingUntilItsReplicasAreRebuilt() {
        found(members: 5)
        create(replicas: 3)
        step(.begin, 1, down: [1])
        step(.finish, 1, down: [1])
        #expect(image.isRemoved(NodeID(1)))
        let early = step(.begin, 2, down: [2])
        #expect(early == .refused(.removalLosesData(["t/0"])))
        conclude(partitions)
        let late = step(.begin, 2, down: [2])
        #expect(late == .members)
    }

    @Test mutating func theLastStayingVoterCannotLeave() {
        found(members: 2)
        create(replicas: 2)
        step(.begin, 1)
        let deltas = [step(.force, 2), controller.apply(.memberRemoved(NodeID(2)))]
        #expect(deltas == [.refused(.lastVoter(NodeID(2))), .refused(.lastVoter(NodeID(2)))])
    }

    @Test mutating func cancellingMovesReplicasBack() {
        found(members: 4)
        create(replicas: 3)
        step(.begin, 1)
        step(.cancel, 1)
        conclude(partitions)
        step(.finish, 1)
        #expect(placement == [[1, 2, 3]])
        #expect(image.stayingVoters.count == 4)
    }

    @Test mutating func newReplicasAvoidLeavingAndDeadMembers() {
        found(members: 3)
        _ = controller.apply(.coordinatorsFounded)
        step(.begin, 1)
        create(3, replicas: 1, down: [2])
        #expect(placement == [[3], [3], [3]])
    }

    @Test mutating func aDeadMemberIsTheLastResortAndNeverThePreferredLeader() {
        found(members: 3)
        create(3, replicas: 3, down: [1])
        #expect(placement == [[2, 3, 1], [3, 2, 1], [2, 3, 1]])
    }
}
