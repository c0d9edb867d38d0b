import MartletController
import MartletModel
import Testing

@Suite struct MoveRecordTests {
    private static func controller() -> Controller {
        var controller = Controller()
        let members = (1...4).map { MemberRecord(id: NodeID($0), peerURLs: ["http://a:\($0)"]) }
        _ = controller.apply(.membersFounded(members))
        let topic = TopicCreation(
            name: "t",
            id: TopicID(high: 1, low: 1),
            partitionCount: 1,
            replicationFactor: 2
        )
        _ = controller.apply(.topicCreated(topic))
        return controller
    }

    private static func nodes(_ numbers: UInt64...) -> [NodeID] { numbers.map { NodeID($0) } }

    private static func move(_ nodes: [NodeID]) -> ClusterRecord {
        .partitionMoved(topic: "t", partition: 0, to: nodes)
    }

    private static func group(_ controller: Controller) throws -> ReplicatedGroup {
        try #require(controller.image.topic(named: "t")?.partitions.first)
    }

    @Test func aMoveRemembersWhereItCameFromUntilItIsConcluded() throws {
        var controller = Self.controller()
        _ = controller.apply(Self.move(Self.nodes(3, 2)))
        var group = try Self.group(controller)
        #expect(group.replicas == Self.nodes(3, 2))
        #expect(group.arriving == Self.nodes(3))
        #expect(group.moves.leaving == Self.nodes(1))
        #expect(group.moves.origin == Self.nodes(1, 2))
        let conclusion = ClusterRecord.moveConcluded(group.group, change: 1)
        _ = controller.apply(conclusion)
        group = try Self.group(controller)
        #expect(!group.moves.areUnderWay)
        #expect(group.holders == Self.nodes(3, 2))
        // Whoever comes to hold it from now on did not found it.
        #expect(group.founders == [])
        #expect(controller.apply(conclusion) == .unchanged)
    }

    @Test func aMoveMayBeSentElsewhereAndCalledOff() throws {
        var controller = Self.controller()
        #expect(controller.apply(Self.move([])) == .refused(.notMoving))
        _ = controller.apply(Self.move(Self.nodes(3)))
        _ = controller.apply(Self.move(Self.nodes(4)))
        var group = try Self.group(controller)
        #expect(group.moves.leaving.sorted() == Self.nodes(1, 2, 3))
        let late = ClusterRecord.moveConcluded(group.group, change: 1)
        #expect(controller.apply(late) == .unchanged)
        _ = controller.apply(Self.move([]))
        group = try Self.group(controller)
        #expect(group.replicas == Self.nodes(1, 2))
        #expect(group.moves.leaving.sorted() == Self.nodes(3, 4))
        #expect(group.moves.areUnderWay)
        // That it was there once says nothing of the second time.
        _ = controller.apply(Self.move(Self.nodes(3)))
        #expect(controller.apply(late) == .unchanged)
        _ = controller.apply(Self.move([]))
    }

    /// They may have no entry yet that says who votes.
    @Test func foundersAreRememberedUntilOneHasLeft() throws {
        var controller = Self.controller()
        _ = controller.apply(Self.move(Self.nodes(3)))
        _ = controller.apply(Self.move([]))
        _ = controller.apply(.moveConcluded(try Self.group(controller).group, change: 2))
        let group = try Self.group(controller)
        #expect(!group.moves.areUnderWay)
        #expect(group.founders == Self.nodes(1, 2))
    }

    @Test func anotherOrderIsAnotherLeaderAndNoMove() throws {
        var controller = Self.controller()
        _ = controller.apply(Self.move(Self.nodes(2, 1)))
        let group = try Self.group(controller)
        #expect(group.replicas == Self.nodes(2, 1))
        #expect(!group.moves.areUnderWay)
    }

    @Test func whereNobodyCanHoldItItDoesNotGo() {
        var controller = Self.controller()
        for nodes in [Self.nodes(1, 1), Self.nodes(9)] {
            #expect(controller.apply(Self.move(nodes)) == .refused(.placementUnsound))
        }
        let nowhere = ClusterRecord.partitionMoved(topic: "t", partition: 1, to: Self.nodes(1))
        #expect(
            controller.apply(nowhere) == .refused(.partitionNotFound(topic: "t", partition: 1))
        )
    }

    @Test func aNodesOwnThrottleComesBeforeThatOfAll() {
        var controller = Self.controller()
        func throttle(_ node: UInt64, _ rate: UInt64?) -> MetadataDelta {
            controller.apply(
                .copiesThrottled(CopyThrottle(node: NodeID(node), bytesPerSecond: rate))
            )
        }
        #expect(throttle(0, 10) == .copiesThrottled)
        #expect(throttle(1, 20) == .copiesThrottled)
        #expect(throttle(9, 20) == .refused(.memberNotFound(NodeID(9))))
        #expect((1...2).map { controller.image.throttle(of: NodeID($0)) } == [20, 10])
        #expect(throttle(0, nil) == .copiesThrottled)
        #expect((1...2).map { controller.image.throttle(of: NodeID($0)) } == [20, nil])
        _ = controller.apply(.memberRemoved(NodeID(1)))
        #expect(controller.image.throttles.isEmpty)
    }

    @Test func aMemberThatIsRemovedIsInNoMove() throws {
        var controller = Self.controller()
        _ = controller.apply(Self.move(Self.nodes(3, 2)))
        _ = controller.apply(.memberRemoved(NodeID(1)))
        let group = try Self.group(controller)
        #expect(group.moves.leaving == [])
        #expect(group.moves.origin == Self.nodes(2))
    }
}

@Suite struct PreferredLeaderBackoffTests {
    private let group = GroupID(1024)

    @Test func whatComesBackIsOfferedEverLessOften() {
        var returns = PreferredLeaderBackoff()
        var offered: [UInt64] = []
        for tick: UInt64 in 0...3_000
        where returns.admit(group, at: Tick(tick)) {
            offered.append(tick)
        }
        #expect(offered == [0, 200, 600, 1_400, 3_000])
    }

    @Test func whatIsUrgentIsOfferedAtOnce() {
        var returns = PreferredLeaderBackoff()
        let admitted = [false, false, true].map { returns.admit(group, isUrgent: $0, at: Tick(0)) }
        #expect(admitted == [true, false, true])
    }

    @Test func theKeyspacesOfAMemberThatHasGoneSpread() {
        var controller = Controller()
        let members = (1...4).map { MemberRecord(id: NodeID($0), peerURLs: ["http://a:\($0)"]) }
        _ = controller.apply(.membersFounded(members))
        for number in 0..<16 { _ = controller.apply(.keyspaceCreated("k\(number)")) }
        _ = controller.apply(.memberRemoved(NodeID(1)))
        let orphans = controller.image.keyspaces.filter { $0.founders.first == NodeID(1) }
        let planned = orphans.compactMap { controller.image.plannedLeader(of: $0) }
        #expect(planned.count == 4)
        #expect(Set(planned).count > 1)
        #expect(!planned.contains(NodeID(1)))
    }
}
