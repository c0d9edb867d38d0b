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
