import MartletController
import MartletModel
import Testing

@Suite struct ControlVotersTests {
    private let lowering = ClusterConfigChange(removed: [ControlVoters.setting])

    @Test func theLimitAppliesToTheControlGroupAndToKeyspacesWithoutACount() {
        var cluster = PlacedCluster("aaabbbccc")
        cluster.apply(.keyspaceCreated("plain"))
        cluster.apply(.placedKeyspaceCreated("three", PlacementPolicy(replicas: 3)))
        for limit in [5, 7, 5] {
            cluster.set(ControlVoters.setting, "\(limit)")
            #expect(cluster.image.controlVoters.count == limit)
            cluster.settle()
            let image = cluster.image
            #expect(image.members.count { image.isStandby($0.id) } == 9 - limit)
            #expect(image.keyspace(named: "plain")?.placed?.holders.count == limit)
            #expect(image.keyspace(named: "three")?.placed?.holders.count == 3)
            let racks = cluster.racks(image.controlVoters)
            #expect("abc".allSatisfy { rack in racks.count { $0 == rack } <= limit / 2 })
        }
    }

    @Test(arguments: [(4, 3), (6, 5), (7, 7), (9, 7)])
    func internalGroupsFollowARaisedLimit(nodes: Int, replicas: Int) {
        var cluster = PlacedCluster(String(repeating: "-", count: nodes))
        cluster.set(ControlVoters.setting, "7")
        cluster.apply(.coordinatorsFounded)
        #expect(Set(cluster.image.coordinators.map(\.replicas.count)) == [replicas])
        let automatic = [PlacementPolicy.replicasSetting: PlacementPolicy.automaticReplicas]
        let topics = [SystemTopic.audit, "orders"]
        for name in topics { cluster.createTopic(1, name: name, automatic) }
        for (limit, expected) in [(5, 3), (7, replicas)] {
            cluster.set(ControlVoters.setting, "\(limit)")
            cluster.settle()
            #expect(Set(cluster.image.coordinators.map(\.replicas.count)) == [expected])
            let counts = topics.map { cluster.image.topic(named: $0)?.partitions[0].replicas.count }
            #expect(counts == [expected, 3])
        }
    }

    @Test func keyspacesStayOnEveryMemberUpToTheLimit() {
        var cluster = PlacedCluster("---")
        cluster.set(ControlVoters.setting, "7")
        cluster.apply(.keyspaceCreated("k"))
        cluster.add("----")
        cluster.settle()
        #expect(cluster.image.controlVoters.count == 7)
        #expect(cluster.image.placedGroups.isEmpty)
        #expect(cluster.apply(.votersConfigured(lowering, down: [])) == .members)
        cluster.settle()
        #expect(cluster.image.keyspace(named: "k")?.placed?.holders.count == 5)
    }

    @Test func loweringTheLimitKeepsTheLiveVoters() {
        var cluster = PlacedCluster("-------")
        #expect(!cluster.image.isVoterLimitChanged(by: lowering))
        cluster.set(ControlVoters.setting, "7")
        #expect(cluster.image.isVoterLimitChanged(by: lowering))
        cluster.apply(.votersConfigured(lowering, down: [NodeID(1), NodeID(2), NodeID(3)]))
        #expect(cluster.image.controlVoters.map(\.number) == [1, 4, 5, 6, 7])
    }
}
