import MartletController
import MartletModel
import Testing

/// A cluster with placement enabled, for the health and drain reports.
private struct Fixture {
    var controller = Controller()
    var image: MetadataImage { controller.image }

    /// One node per rack name, numbered from 1; a name such as `eu/a` includes a region.
    init(racks: [String]) {
        let ids = racks.indices.map { NodeID(UInt64($0 + 1)) }
        apply(.membersFounded(ids.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }))
        for (id, location) in zip(ids, racks) {
            let parts = location.split(separator: "/").map(String.init)
            let node = NodeRecord(
                id: id,
                name: "n\(id)",
                peerAddress: "n\(id):1",
                clientURLs: [],
                kafkaAddress: "n\(id):2",
                rack: parts.last ?? ""
            )
            apply(.nodeRegistered(node))
            apply(.nodeLocated(id, region: parts.count == 2 ? parts[0] : ""))
        }
    }

    init(nodes: Int) { self.init(racks: Array(repeating: "", count: nodes)) }

    mutating func apply(_ record: ClusterRecord) {
        if case .refused(let refusal) = controller.apply(record) { Issue.record("\(refusal)") }
    }

    /// Creates the topic `t`, and returns its first partition.
    @discardableResult
    mutating func create(
        partitions: Int = 1,
        replicas: Int,
        down: [UInt64] = [],
        regions: String? = nil
    ) throws -> ReplicatedGroup {
        let topic = TopicCreation(
            name: "t",
            id: TopicID(high: 1, low: 1),
            partitionCount: partitions,
            replicationFactor: replicas,
            settings: regions.map {
                [TopicSetting(name: PlacementPolicy.regionsSetting, value: $0)]
            } ?? []
        )
        apply(.withLiveness(down: ids(down), .topicCreated(topic)))
        return try #require(image.topic(named: "t")?.partitions.first)
    }

    func health(
        down: [UInt64] = [],
        _ change: (inout GroupObservations) -> Void = { _ in }
    ) -> ClusterHealth {
        var observed = GroupObservations(down: ids(down))
        change(&observed)
        return ClusterHealth(image, observed)
    }

    mutating func drain(_ node: UInt64, down: [UInt64] = [], led: [GroupID] = []) -> DrainStatus {
        apply(.memberDrained(NodeID(node), true))
        return DrainStatus(
            of: NodeID(node),
            in: image,
            ClusterObservations(down: ids(down)),
            led: led
        )
    }
}

private func ids(_ numbers: [UInt64]) -> [NodeID] { numbers.map { NodeID($0) } }

extension ClusterHealth {
    fileprivate var unsafeNodes: [UInt64] {
        members.filter { $0.groupsAtRisk.count > 0 }.map(\.id.number)
    }
}

@Suite struct ClusterHealthTests {
    @Test func everyNodeOfAHealthyClusterIsSafeToStop() throws {
        var cluster = Fixture(nodes: 3)
        try cluster.create(partitions: 4, replicas: 3)
        cluster.apply(.keyspaceCreated("orders"))
        let health = cluster.health()
        #expect(health.groupCount == 7)
        #expect(health.leaderlessCount + health.underReplicatedCount + health.violationCount == 0)
        #expect(health.unsafeNodes == [])
    }

    @Test func aNodeThatIsDownMakesTheOthersUnsafe() throws {
        var cluster = Fixture(nodes: 3)
        let partition = try cluster.create(replicas: 3)
        let health = cluster.health(down: [3])
        #expect(health.leaderlessCount == 0)
        #expect(
            health.underReplicated.map(\.group) == [.control, .defaultKeyspace, partition.group]
        )
        #expect(health.underReplicated.allSatisfy { $0.missing == ids([3]) && $0.inSyncCount == 2 })
        #expect(health.unsafeNodes == [1, 2])
    }

    @Test func aLaggingReplicaDoesNotCountTowardsTheMajority() throws {
        var cluster = Fixture(nodes: 3)
        let partition = try cluster.create(replicas: 3)
        let health = cluster.health { $0.inSyncExceptions[partition.group] = ids([1, 3]) }
        #expect(health.underReplicated.map(\.missing) == [ids([2])])
        #expect(health.unsafeNodes == [1, 3])
    }

    @Test func anImpairedReplicaMakesTheOthersUnsafe() throws {
        var cluster = Fixture(nodes: 3)
        let partition = try cluster.create(replicas: 3)
        for group in [.control, .defaultKeyspace, partition.group] {
            let health = cluster.health { $0.impaired[group] = ids([2]) }
            #expect(health.underReplicated.map(\.group) == [group])
            #expect(health.unsafeNodes == [1, 3])
        }
    }

    @Test func withoutAQuorumNoNodeIsSafeEvenIfALeaderIsRemembered() {
        let health = Fixture(nodes: 3).health(down: [2, 3])
        #expect(health.leaderless.map(\.group) == [.control, .defaultKeyspace])
        #expect(health.unsafeNodes == [1, 2, 3])
    }

    @Test func aSingleReplicaIsHealthyButItsNodeIsUnsafe() throws {
        var cluster = Fixture(nodes: 3)
        let partition = try cluster.create(replicas: 1)
        let health = cluster.health()
        #expect(health.underReplicatedCount == 0)
        #expect(health.unsafeNodes == partition.replicas.map(\.number))
    }

    @Test func aRaisedReplicationFactorIsUnderReplicatedUntilItIsMet() throws {
        var cluster = Fixture(nodes: 3)
        try cluster.create(replicas: 1)
        let factor = TopicSetting(name: PlacementPolicy.replicasSetting, value: "3")
        cluster.apply(.topicConfigured(topic: "t", settings: [factor], removed: []))
        #expect(cluster.health().underReplicated.map(\.desiredCount) == [3])
    }

    @Test func aMoveThatMayHaveChangedTheVotersNeedsItsNewReplica() throws {
        var cluster = Fixture(nodes: 5)
        let partition = try cluster.create(replicas: 3, down: [4, 5])
        cluster.apply(.partitionMoved(topic: "t", partition: 0, to: ids([1, 2, 4])))
        #expect(cluster.health().unsafeNodes == [])
        let health = cluster.health(down: [1]) {
            $0.inSyncExceptions[partition.group] = ids([2, 4])
        }
        #expect(health.leaderlessCount == 0)
        #expect(health.unsafeNodes.contains(4))
    }

    @Test func controlLearnersAreNeitherMissingNorNeeded() {
        let cluster = Fixture(nodes: 7)
        let learners = (1...7).filter { !cluster.image.controlVoters.contains(NodeID($0)) }
        let health = cluster.health(down: learners)
        #expect(learners.count == 2)
        #expect(health.underReplicatedCount == 0)
        #expect(health.unsafeNodes == [])
    }

    @Test func aVoterThatIsNotInTheControlLogYetIsMissing() {
        let health = Fixture(nodes: 3).health { $0.controlVoterSets = [ids([1, 2])] }
        #expect(health.underReplicated.first?.missing == ids([3]))
        #expect(health.unsafeNodes == [1, 2])
    }

    @Test func aRackWithAMajorityIsAViolation() throws {
        var cluster = Fixture(racks: ["a", "a", "b", "c"])
        try cluster.create(replicas: 3, down: [4])
        let health = cluster.health()
        #expect(health.violations.map(\.rule) == [.rackMajority])
        #expect(health.underReplicatedCount == 0)
    }

    @Test func listsAreBoundedAndCountsAreExact() throws {
        var cluster = Fixture(nodes: 3)
        try cluster.create(partitions: 300, replicas: 3)
        let partitions = cluster.image.placedGroups.map(\.group)
        let health = cluster.health(down: [3]) { $0.leaderlessGroups = Set(partitions.prefix(150)) }
        #expect([health.leaderlessCount, health.underReplicatedCount] == [150, 152])
        #expect(health.leaderless.count == ClusterHealth.listedGroupsMax)
        #expect(health.underReplicated.count == ClusterHealth.listedGroupsMax)
        #expect(health.members.map(\.groupsAtRisk.count) == [302, 302, 150])
        #expect(health.members[0].groupsAtRisk.examples.count == GroupTally.examplesMax)
    }
}

@Suite struct DrainStatusTests {
    @Test func aReplicaIsPlannedThenMovingThenGone() throws {
        var cluster = Fixture(nodes: 4)
        let partition = try cluster.create(replicas: 3, down: [4])
        #expect(cluster.drain(1).plannedCount == 1)
        let plan = PlacementPlanner.plan(cluster.image, ClusterObservations())
        cluster.apply(.movesStarted(plan.moves.map(\.move)))
        let moving = cluster.drain(1)
        #expect([moving.plannedCount, moving.movingCount, moving.stalledCount] == [0, 1, 0])
        #expect(cluster.drain(1, down: [4]).stalledCount == 1)
        #expect(cluster.drain(1, down: [1]).stalledCount == 0)
        cluster.apply(.moveConcluded(partition.group, change: 1))
        let done = cluster.drain(1)
        #expect(done.plannedCount + done.movingCount + done.staying.count == 0)
    }

    @Test(
        arguments: [
            (["a", "b", "c"], nil, [], .noSpareNode),
            (["eu/a", "eu/b", "eu/c", "us/a"], "eu", [], .noSpareNodeInRegions),
            (["a", "b", "c", "b"], nil, [], .rack),
            (["a", "b", "c", "d"], nil, [4], .spareNodesDown),
            (["a", "b", "c", "d"], nil, [2, 3], .noMajority),
        ] as [([String], String?, [UInt64], DrainStatus.Obstacle)]
    )
    func aReplicaThatStaysHasAReason(
        racks: [String],
        regions: String?,
        down: [UInt64],
        obstacle: DrainStatus.Obstacle
    ) throws {
        var cluster = Fixture(racks: racks)
        let partition = try cluster.create(replicas: 3, down: [4], regions: regions)
        let status = cluster.drain(1, down: down)
        #expect(status.plannedCount == 0)
        #expect(status.staying.map(\.obstacle) == [obstacle])
        #expect(status.staying.first?.groups.examples == [partition.group])
    }

    @Test(arguments: [1, 3])
    func aLeadershipCountsOnlyIfAnotherReplicaCanTakeIt(replicas: Int) throws {
        var cluster = Fixture(nodes: 3)
        let partition = try cluster.create(replicas: replicas)
        let status = cluster.drain(partition.replicas[0].number, led: [partition.group])
        #expect(status.leadershipCount == (replicas == 1 ? 0 : 1))
    }
}
