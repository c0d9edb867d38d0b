import MartletController
import MartletModel
import Testing

@Suite struct PlannerTests {
    private func spread(_ counts: [Int]) -> Int { (counts.max() ?? 0) - (counts.min() ?? 0) }

    @Test func aClusterGrownFromOneNodeReplicatesWhatNamedNoFactor() {
        var cluster = PlacedCluster("-")
        cluster.apply(.coordinatorsFounded)
        cluster.createTopic(6, replicas: 1, name: "auto", ["replication.factor": "auto"])
        cluster.createTopic(3, replicas: 1, name: "one")
        cluster.add("--")
        cluster.settle()
        #expect(cluster.replicaCounts(cluster.image.coordinators) == [16, 16, 16])
        #expect(cluster.partitions.map(\.replicas.count) == [3, 3, 3, 3, 3, 3, 1, 1, 1])
        #expect(cluster.leaderCounts() == [3, 3, 3])
        #expect(spread(cluster.leaderCounts(cluster.image.coordinators)) == 1)
        #expect(cluster.image.topic(named: "auto")?.settings == [])
    }

    @Test(arguments: [("---", "--"), ("abc", "abc"), ("abcabc", "abc"), ("-----", "----------")])
    func newNodesAreFilledWithFewMoves(old: String, new: String) {
        var cluster = PlacedCluster(old)
        for _ in 0..<10 { cluster.createTopic(30) }
        #expect(cluster.plan.isEmpty)
        cluster.add(new)
        cluster.settle()
        let nodes = old.count + new.count
        #expect(cluster.replicaCounts().allSatisfy { abs($0 * nodes - 900) <= 90 })
        #expect(cluster.leaderCounts().allSatisfy { abs($0 * nodes - 300) <= 30 })
        #expect(cluster.copies <= 900 * new.count / nodes)
        let topics = cluster.image.topics.count {
            $0.partitions.contains { $0.replicas.contains(NodeID(UInt64(nodes))) }
        }
        #expect(topics >= 9, "a new node shares the load of all topics")
    }

    @Test(arguments: [
        ("---", "-", 4, 12), ("---", "--", 10, 30), ("abc", "abc", 7, 12), ("---", "-", 9, 5),
    ])
    func everyTopicsLeadersAreSpreadOverNewNodes(old: String, new: String, topics: Int, size: Int) {
        var cluster = PlacedCluster(old)
        for _ in 0..<topics { cluster.createTopic(size) }
        cluster.add(new)
        cluster.apply(.movesStarted(cluster.plan.moves.map(\.move)))
        cluster.concludeMoves()
        #expect(cluster.plan.isEmpty)
        for topic in cluster.image.topics {
            let counts = cluster.leaderCounts(topic.partitions)
            // With racks, the busiest and the idlest node may have no partition in common.
            #expect(spread(counts) <= (old == "abc" ? 2 : 1), "\(counts)")
        }
    }

    @Test func skewedTopicsExchangeLeadersThoughTheTotalsAreEven() {
        var cluster = PlacedCluster("---")
        for nodes: [UInt64] in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
            cluster.createTopic(6, name: "t\(nodes[0])", at: Array(repeating: nodes, count: 6))
            cluster.configure("t\(nodes[0])", "replication.factor", "3")
        }
        cluster.settle()
        #expect(
            cluster.image.topics.allSatisfy { cluster.leaderCounts($0.partitions) == [2, 2, 2] }
        )
        #expect(cluster.copies == 0)
    }

    @Test func aNodeThatIsDownKeepsItsReplicasUntilItIsDead() {
        var cluster = PlacedCluster("-----")
        cluster.createTopic(20)
        cluster.add("-")
        cluster.kill(2, isDead: false)
        #expect(cluster.plan.moves.isEmpty, "nothing is balanced meanwhile")
        cluster.kill(2)
        #expect(cluster.plan.moves.first?.reason == .deadNode)
        cluster.settle()
        #expect(cluster.replicaCounts() == [12, 0, 12, 12, 12, 12])
        #expect(cluster.copies <= 14)
        #expect(!cluster.image.controlVoters.contains(NodeID(2)))
    }

    @Test func aDeadNodeWithoutASpareStaysListedAndLosesOnlyLeadership() {
        var cluster = PlacedCluster("---")
        cluster.createTopic(6)
        cluster.kill(3)
        cluster.settle()
        #expect(cluster.replicaCounts() == [6, 6, 6])
        #expect(cluster.leaderCounts() == [3, 3, 0])
    }

    @Test func groupsWithoutAMajorityAreLeftAlone() {
        var cluster = PlacedCluster("---")
        cluster.createTopic(6)
        cluster.add("--")
        cluster.kill(1, 2)
        #expect(cluster.plan.isEmpty)
    }

    @Test func aRemovedReplicaIsRestoredOnTheNextNode() {
        var cluster = PlacedCluster("---")
        cluster.createTopic(6)
        cluster.apply(.withLiveness(down: [NodeID(3)], .memberRemoval(NodeID(3), .force)))
        cluster.settle()
        #expect(
            cluster.image.auditPlacement().allSatisfy {
                $0.desiredReplicas == 3 && $0.group.replicas.count == 2
            }
        )
        cluster.add("-")
        cluster.settle()
        #expect(cluster.replicaCounts() == [6, 6, 6])
        #expect(cluster.leaderCounts() == [2, 2, 2])
    }

    @Test func aMoveToANodeThatDiesGoesElsewhere() {
        var cluster = PlacedCluster("---")
        cluster.createTopic(8)
        cluster.add("-")
        cluster.apply(.movesStarted(cluster.plan.moves.map(\.move)))
        cluster.kill(4)
        cluster.settle()
        #expect(cluster.replicaCounts() == [8, 8, 8, 0])
        #expect(cluster.partitions.allSatisfy { !$0.moves.areUnderWay })
    }

    @Test func noRackHoldsAMajority() {
        var cluster = PlacedCluster("aabbc")
        cluster.createTopic(30)
        #expect(cluster.partitions.allSatisfy { cluster.racks($0.replicas) == "abc" })
        cluster.settle()
        #expect(cluster.replicaCounts() == [15, 15, 15, 15, 30])
        #expect(cluster.leaderCounts() == [6, 6, 6, 6, 6])

        cluster.kill(5)
        cluster.settle()
        #expect(
            cluster.partitions.allSatisfy { ["aab", "abb"].contains(cluster.racks($0.replicas)) }
        )
        #expect(
            cluster.image.auditPlacement(dead: [NodeID(5)]).allSatisfy { $0.violations.isEmpty }
        )

        cluster.observations = ClusterObservations()
        #expect(cluster.image.auditPlacement().allSatisfy { $0.violations == [.rackMajority] })
        cluster.settle()
        #expect(cluster.partitions.allSatisfy { cluster.racks($0.replicas) == "abc" })
    }

    @Test func aDrainedNodeKeepsOnlyWhatTheRackRuleNeeds() {
        var cluster = PlacedCluster("aabbc")
        cluster.createTopic(12)
        cluster.apply(.memberDrained(NodeID(1), true))
        cluster.apply(.memberDrained(NodeID(5), true))
        cluster.settle()
        #expect(cluster.replicaCounts() == [0, 12, 6, 6, 12])
        #expect(cluster.leaderCounts() == [0, 4, 4, 4, 0])
        cluster.apply(.memberDrained(NodeID(1), false))
        cluster.settle()
        #expect(cluster.replicaCounts() == [6, 6, 6, 6, 12])
    }

    @Test func manualAssignmentsAreOnlyRepaired() {
        var cluster = PlacedCluster("aabbc")
        cluster.createTopic(4, replicas: 3, name: "t", at: Array(repeating: [1, 2, 3], count: 4))
        cluster.apply(.partitionMoved(topic: "t", partition: 0, to: [NodeID(2), NodeID(1)]))
        cluster.settle()
        #expect(cluster.replicaCounts() == [4, 4, 3, 0, 0])
        cluster.kill(3)
        cluster.settle()
        #expect(cluster.replicaCounts().prefix(3) == [4, 4, 0])
        #expect(cluster.copies == 3)
        cluster.configure("t", "replication.factor", "3")
        cluster.settle()
        #expect(cluster.partitions.allSatisfy { cluster.racks($0.replicas) == "abc" })
    }

    @Test(arguments: [(1, 1), (2, 3), (3, 3), (5, 5)])
    func theReplicationFactorCanBeChanged(factor: Int, replicas: Int) {
        var cluster = PlacedCluster("-----")
        cluster.createTopic(10, replicas: 4, name: "t")
        cluster.configure("t", "replication.factor", "\(factor)")
        cluster.settle()
        #expect(cluster.replicaCounts() == Array(repeating: 2 * replicas, count: 5))
        #expect(cluster.leaderCounts() == [2, 2, 2, 2, 2])
    }

    @Test func pinnedTopicsMoveIntoTheirRegionAndLeadFromThePreferredOne() {
        var cluster = PlacedCluster("-------", regions: "eeeuuuu")
        cluster.createTopic(12, name: "pinned")
        cluster.createTopic(12, name: "led")
        cluster.configure("pinned", "placement.regions", "e")
        cluster.configure("led", "placement.leader.region", "e")
        cluster.settle()
        #expect(
            cluster.replicaCounts(cluster.image.topic(named: "pinned")?.partitions) == [
                12, 12, 12, 0, 0, 0, 0,
            ]
        )
        #expect(cluster.leaderCounts() == [8, 8, 8, 0, 0, 0, 0])
        cluster.kill(1)
        cluster.settle()
        let pinned = cluster.replicaCounts(cluster.image.topic(named: "pinned")?.partitions)
        #expect(pinned == [12, 12, 12, 0, 0, 0, 0], "a repair does not leave the region")
    }

    @Test func aPinnedTopicKeepsItsReplicasWhenItsRegionLosesANode() {
        var cluster = PlacedCluster("-----", regions: "eeeuu")
        cluster.createTopic(3, ["placement.regions": "e", "replication.factor": "auto"])
        cluster.apply(.nodeLocated(NodeID(3), region: "u"))
        cluster.settle()
        #expect(cluster.replicaCounts() == [3, 3, 3, 0, 0])
        #expect(cluster.image.auditPlacement().allSatisfy { $0.violations == [.disallowedNode] })
    }

    @Test func aDrainKeepsAReplicaInTheLeaderRegion() {
        var cluster = PlacedCluster("----", regions: "eeeu")
        cluster.createTopic(3, ["placement.leader.region": "u"])
        cluster.apply(.memberDrained(NodeID(4), true))
        cluster.settle()
        #expect(cluster.replicaCounts().last == 3)
        #expect(cluster.leaderCounts().last == 0)
    }

    @Test func largeReplicasAreSwappedForSmallOnes() {
        var cluster = PlacedCluster("----")
        cluster.createTopic(32, replicas: 1)
        for group in cluster.partitions {
            cluster.observations.groupSizes[group.group] =
                group.replicas == [NodeID(1)] ? 1 << 30 : 1 << 20
        }
        cluster.settle()
        let large = cluster.partitions.filter {
            cluster.observations.groupSizes[$0.group] == 1 << 30
        }
        #expect(cluster.replicaCounts(large) == [2, 2, 2, 2])
        #expect(cluster.replicaCounts() == [8, 8, 8, 8])
        #expect(cluster.copies == 12)
    }

    @Test func nodesThatAreFullOrLackAKafkaListenerGetNoPartitions() throws {
        var cluster = PlacedCluster("---")
        cluster.createTopic(12)
        cluster.add("---")
        cluster.observations.full = [NodeID(4)]
        var (small, plain) = (
            try #require(cluster.image.node(NodeID(5))), try #require(cluster.image.node(NodeID(6)))
        )
        small.replicaCapacity = 2
        plain.kafkaAddress = ""
        cluster.apply(.nodeRegistered(small))
        cluster.apply(.nodeRegistered(plain))
        cluster.settle()
        #expect(cluster.replicaCounts().suffix(3) == [0, 2, 0])
    }

    @Test func aNodeGetsOnlyTheKeyspacesThatFitItsMemory() throws {
        var cluster = PlacedCluster("---")
        for number in 0..<12 {
            cluster.apply(.placedKeyspaceCreated("k\(number)", PlacementPolicy(replicas: 3)))
        }
        for keyspace in cluster.image.keyspaces where keyspace.placed != nil {
            cluster.observations.memorySizes[keyspace.group] = KeyBudget.limitBytes(
                replicaCapacity: 400
            )
        }
        cluster.add("-")
        var small = try #require(cluster.image.node(NodeID(4)))
        small.replicaCapacity = 1_000
        for change in [ClusterRecord.nodeRegistered(small), .memberDrained(NodeID(1), true)] {
            cluster.apply(change)
            cluster.settle()
            let held = cluster.image.keyspaces.filter {
                $0.placed?.replicas.contains(small.id) == true
            }
            #expect(held.count == 2)
        }
    }

    @Test func batchesRespectTheLimitPerNodeAndSkipOvertakenMoves() throws {
        var cluster = PlacedCluster("---")
        cluster.createTopic(40, name: "t")
        cluster.set(BalancerSettings.movesPerNodeSetting, "4")
        cluster.add("-")
        var scheduler = MoveScheduler(cluster.plan)
        let first = scheduler.nextBatch(in: cluster.image).map(\.move)
        #expect(first.flatMap(\.arriving) == Array(repeating: NodeID(4), count: 4))

        let overtaken = try #require(cluster.image.partition(of: first[0].group))
        cluster.apply(
            .partitionMoved(topic: "t", partition: overtaken.partition, to: first[0].from)
        )
        #expect(cluster.apply(.movesStarted(first)) == .groupsMoved(first.dropFirst().map(\.group)))
        #expect(cluster.apply(.movesStarted(first)) == .unchanged)
        let second = scheduler.nextBatch(in: cluster.image).map(\.move)
        #expect(second.count == 1)

        cluster.set(BalancerSettings.enableSetting, "false")
        #expect(cluster.apply(.movesStarted(second)) == .unchanged)
    }

    /// Any sequence of operations ends in a placement that breaks no rule and that the planner leaves alone.
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func randomOperationsConverge(seed: UInt64) {
        var state = seed
        func draw(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        var cluster = PlacedCluster("abc", regions: "eee")
        cluster.apply(.coordinatorsFounded)
        for step in 0..<20 {
            let members = cluster.image.stayingVoters
            let member = members[draw(members.count)]
            switch draw(8) {
            case 0, 1:
                cluster.add(["a", "b", "c", "-"][draw(4)], regions: ["e", "e", "u"][draw(3)])
            case 2: cluster.createTopic(1 + draw(12), replicas: 1 + draw(3))
            case 3: cluster.createTopic(1 + draw(12), ["placement.regions": "e"])
            case 4: cluster.createTopic(1 + draw(12), ["placement.leader.region": "u"])
            case 5: cluster.apply(.keyspaceCreated("k\(step)"))
            case 6: cluster.apply(.memberDrained(member, !cluster.image.isDrained(member)))
            default:
                for group in cluster.partitions {
                    cluster.observations.groupSizes[group.group] = draw(4) << 30
                }
            }
            cluster.settle()
        }
        for member in cluster.image.stayingVoters { cluster.apply(.memberDrained(member, false)) }
        cluster.settle()
        for status in cluster.image.auditPlacement() {
            #expect(
                status.violations == [] && status.group.replicas.count == status.desiredReplicas,
                "\(status)"
            )
        }
    }
}
