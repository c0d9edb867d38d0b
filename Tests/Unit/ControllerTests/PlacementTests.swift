import MartletController
import MartletModel
import Testing

/// The placement rules that the controller applies by itself.
@Suite struct PlacementTests {
    private func refusal(_ problem: PlacementProblem) -> MetadataDelta {
        .refused(.placement(problem))
    }

    /// Logs are replayed, so these choices can change only with a new feature level.
    @Test func newGroupsArePlacedAsLevel7Defines() {
        var cluster = PlacedCluster("aabbc--")
        cluster.createTopic(8)
        let placed = cluster.partitions.map { $0.replicas.map { "\($0.number)" }.joined() }
        #expect(placed == ["153", "274", "615", "362", "471", "532", "764", "156"])
    }

    @Test func twoReplicasAreBackedByThree() {
        var small = PlacedCluster("--")
        small.createTopic(2, replicas: 2)
        #expect(small.replicaCounts() == [2, 2])
        small.add("-")
        small.createTopic(2, replicas: 2)
        #expect(small.replicaCounts() == [4, 4, 2])
        small.settle()
        #expect(small.replicaCounts() == [4, 4, 4])
    }

    @Test func constraintsThatCannotBeMetAreRejectedAndChangeNothing() {
        var cluster = PlacedCluster("-----", regions: "eeeuu")
        cluster.createTopic(2, name: "t", ["placement.regions": "e"])
        cluster.apply(.keyspaceCreated("k"))
        let image = cluster.image
        let tooFew = refusal(.tooFewNodes(regions: ["u"], found: 2, needed: 3))
        #expect(cluster.createTopic(1, ["placement.regions": "u"]) == tooFew)
        #expect(cluster.configure("t", "placement.regions", "u") == tooFew)
        #expect(
            cluster.apply(.placedKeyspaceCreated("u", PlacementPolicy(regions: ["u"]))) == tooFew
        )
        #expect(
            cluster.configure("t", "replication.factor", "4")
                == refusal(.tooFewNodes(regions: ["e"], found: 3, needed: 4))
        )
        #expect(
            cluster.configure("t", "placement.leader.region", "u")
                == refusal(.leaderRegionExcluded("u"))
        )
        #expect(
            cluster.createTopic(1, ["placement.leader.region": "x"])
                == refusal(.leaderRegionEmpty("x"))
        )
        #expect(
            cluster.apply(.partitionMoved(topic: "t", partition: 0, to: [NodeID(4)]))
                == refusal(.outsideRegions(node: "n4"))
        )
        #expect(
            cluster.apply(.keyspacePolicySet("k", PlacementPolicy(replicas: 4)))
                == refusal(.invalidKeyspaceReplicas(4))
        )
        #expect(
            cluster.apply(.keyspacePolicySet("k", PlacementPolicy(regions: ["a b"])))
                == refusal(.invalidRegions)
        )
        #expect(
            cluster.apply(.memberRemoval(NodeID(1), .begin))
                == refusal(.removalBreaksPin(group: "t/0", regions: ["e"]))
        )
        #expect(cluster.image == image)
    }

    @Test func aNodeCountsTowardsItsRackBeforeItReportsItsRegion() {
        var cluster = PlacedCluster("abc", regions: "eee")
        var node = NodeRecord(
            id: NodeID(4),
            name: "n4",
            peerAddress: "",
            clientURLs: [],
            kafkaAddress: "k:1"
        )
        node.rack = "a"
        cluster.apply(.memberAdded(MemberRecord(id: node.id, peerURLs: [])))
        cluster.apply(.nodeRegistered(node))
        cluster.createTopic(8)
        #expect(cluster.replicaCounts() == [4, 8, 8, 4])
    }

    @Test func aRemovalKeepsRacksAndRegions() {
        var cluster = PlacedCluster("aabcd", regions: "eeeeu")
        cluster.createTopic(8, ["placement.regions": "e"])
        cluster.apply(.memberRemoval(NodeID(1), .begin))
        #expect(cluster.replicaCounts() == [0, 8, 8, 8, 0])
    }

    @Test func theLastUndrainedNodeCannotBeDrained() {
        var cluster = PlacedCluster("--")
        #expect(cluster.apply(.memberDrained(NodeID(1), true)) == .members)
        #expect(cluster.apply(.memberDrained(NodeID(2), true)) == refusal(.lastUndrainedNode))
    }

    @Test func theControlGroupKeepsFiveVotersSpreadOverRacks() {
        var cluster = PlacedCluster("aaaaabbcc")
        #expect(cluster.racks(cluster.image.controlVoters) == "aaaaa")
        cluster.settle()
        #expect(
            cluster.racks(cluster.image.controlVoters).wholeMatch(of: /a{1,2}b{1,2}c{1,2}/) != nil
        )
        for _ in 0..<4 {
            cluster.apply(.memberRemoval(cluster.image.controlVoters[0], .begin))
            #expect(cluster.image.controlVoters.count == 5)
        }
        #expect(cluster.image.controlVoters == cluster.image.votingMembers)
    }

    @Test func keyspacesLeaveTheOtherNodesBeyondFive() {
        var cluster = PlacedCluster("---")
        for number in 0..<10 { cluster.apply(.keyspaceCreated("k\(number)")) }
        cluster.add("--")
        cluster.settle()
        #expect(cluster.image.placedGroups.isEmpty)
        let leaders = cluster.image.keyspaces.map(cluster.image.plannedLeader)
        #expect(
            cluster.image.votingMembers.map { node in leaders.count { $0 == node } } == [
                2, 2, 2, 2, 2,
            ]
        )

        cluster.add("-----")
        cluster.settle()
        #expect(cluster.replicaCounts(cluster.image.placedGroups) == Array(repeating: 5, count: 10))
        #expect(cluster.image.replicaCount(on: NodeID(1)) == 5)
        cluster.apply(.keyspacePolicySet("k0", PlacementPolicy(replicas: 3)))
        cluster.settle()
        #expect(cluster.image.keyspace(named: "k0")?.placed?.holders.count == 3)
    }

    @Test func aKeyspaceIsNeverPlacedOnALeavingMember() {
        var cluster = PlacedCluster("-----")
        cluster.createTopic(5)
        cluster.apply(.keyspaceCreated("k"))
        cluster.apply(.keyspacePolicySet("k", PlacementPolicy(replicas: 5)))
        let stale = cluster.plan.moves.map(\.move)
        cluster.apply(.memberRemoval(NodeID(2), .begin))
        #expect(cluster.apply(.movesStarted(stale)) == .unchanged)
        cluster.settle()
        #expect(cluster.image.placedGroups(on: NodeID(2)).isEmpty)
        #expect(cluster.image.keyspace(named: "k")?.placed?.replicas.count == 4)
    }

    @Test func enablingPlacementKeepsWhatAnOlderClusterAskedFor() {
        var controller = Controller()
        let ids = (1...3).map { NodeID($0) }
        _ = controller.apply(.membersFounded(ids.map { MemberRecord(id: $0, peerURLs: []) }))
        let creation = TopicCreation(
            name: "t",
            id: TopicID(high: 1, low: 1),
            partitionCount: 2,
            replicationFactor: 3
        )
        _ = controller.apply(.topicCreated(creation))
        _ = controller.apply(.partitionMoved(topic: "t", partition: 1, to: [ids[0]]))
        _ = controller.apply(.memberRemoved(ids[2]))
        #expect(controller.apply(.memberDrained(ids[0], true)) == refusal(.notEnabled))
        _ = controller.apply(.nodeLocated(ids[0], region: ""))
        let topic = controller.image.topic(named: "t")
        #expect(topic?.replicationFactor == 3)
        #expect(topic?.partitions.map(\.assignedCount) == [nil, 1])
    }
}
