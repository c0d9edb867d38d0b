import MartletController
import MartletModel
import Testing

/// Three nodes, of which n1 has room for 4 replicas and the others for 10.
@Suite struct ReplicaCapacityTests {
    private var controller = Controller()

    init() {
        _ = controller.apply(
            .membersFounded((1...3).map { MemberRecord(id: NodeID($0), peerURLs: []) })
        )
        for node: UInt64 in 1...3 { register(node, capacity: node == 1 ? 4 : 10) }
    }

    private mutating func register(_ id: UInt64, capacity: Int?) {
        var node = NodeRecord(
            id: NodeID(id),
            name: "n\(id)",
            peerAddress: "",
            clientURLs: []
        )
        node.replicaCapacity = capacity
        _ = controller.apply(.nodeRegistered(node))
    }

    private func topic(_ number: UInt64, partitions: Int, replicas: Int = 3) -> ClusterRecord {
        let id = TopicID(high: 0, low: number)
        return .topicCreated(
            TopicCreation(
                name: "t\(number)",
                id: id,
                partitionCount: partitions,
                replicationFactor: replicas
            )
        )
    }

    /// Returns `node needed/capacity` if the record is rejected for lack of room, which must change nothing.
    private mutating func submit(_ record: ClusterRecord) -> String? {
        let before = controller
        let delta = controller.apply(controller.image.addingCapacities(to: record))
        guard case .refused(let refusal) = delta else { return nil }
        #expect(controller == before)
        guard case .replicaLimitExceeded(let excess) = refusal else { return "\(refusal)" }
        return "\(excess.node) \(excess.needed)/\(excess.capacity)"
    }

    private var counts: [Int] { (1...3).map { controller.image.replicaCount(on: NodeID($0)) } }

    @Test mutating func theSmallestNodeLimitsEveryKindOfCreation() {
        #expect(submit(topic(1, partitions: 5)) == "n1 5/4")
        #expect(submit(topic(1, partitions: 3)) == nil)
        #expect(submit(.partitionsAdded(topic: "t1", count: 5)) == "n1 5/4")
        #expect(submit(.keyspaceCreated("a")) == nil)
        #expect(submit(.keyspaceCreated("b")) == "n1 5/4")
        #expect(submit(.topicDropped("t1")) == nil)
        #expect(submit(topic(2, partitions: 3)) == nil)
    }

    @Test mutating func proposalsInFlightAreCountedInLogOrder() {
        let proposals = (1...2).map {
            controller.image.addingCapacities(to: topic($0, partitions: 3))
        }
        #expect(proposals.map { submit($0) } == [nil, "n1 6/4"])
    }

    @Test mutating func theDecisionDoesNotDependOnTheApplyingReplicasRegistrations() {
        let proposal = controller.image.addingCapacities(to: topic(1, partitions: 5))
        register(1, capacity: nil)
        #expect(submit(proposal) == "n1 5/4")
        #expect(submit(topic(1, partitions: 5)) == nil)
    }

    @Test mutating func placementFillsTheLargerNodes() {
        #expect(submit(topic(1, partitions: 12, replicas: 2)) == nil)
        #expect(counts == [4, 10, 10])
        #expect(submit(topic(2, partitions: 1, replicas: 1)) != nil)
    }

    @Test mutating func aMoveNeedsRoomAndItsOriginCountsUntilItEnds() {
        #expect(submit(topic(1, partitions: 15, replicas: 1)) == nil)
        #expect(submit(.partitionMoved(topic: "t1", partition: 1, to: [NodeID(1)])) == "n1 5/4")
        #expect(submit(.partitionMoved(topic: "t1", partition: 0, to: [NodeID(3)])) == nil)
        #expect(counts == [4, 6, 6])
        #expect(submit(.moveConcluded(GroupID(1024), change: 1)) == nil)
        #expect(submit(.partitionMoved(topic: "t1", partition: 1, to: [NodeID(1)])) == nil)
    }

    @Test mutating func anOverfullNodeBlocksOnlyWhatAddsToIt() {
        #expect(submit(topic(1, partitions: 4)) == nil)
        register(1, capacity: 2)
        #expect(submit(topic(2, partitions: 1)) == "n1 5/2")
        #expect(submit(topic(2, partitions: 1, replicas: 2)) == nil)
        #expect(submit(.coordinatorsFounded) == nil)
        #expect(submit(.keyspaceCreated(KeyspaceName.ofDefault)) == nil)
    }

    @Test mutating func aPreviewEnforcesCapacities() {
        func isRejected(_ delta: MetadataDelta) -> Bool {
            if case .refused = delta { true } else { false }
        }
        #expect(isRejected(controller.image.preview(topic(1, partitions: 5))))
    }
}
