import MartletController
import MartletModel
import Testing

/// Which versions may come into a cluster.
@Suite struct LevelTests {
    private let old = FeatureLevel(3)
    private let new = FeatureLevel(4)

    /// A cluster of three, and who of them is of which level; 0 has told nothing.
    private func image(_ levels: [UInt8], learner: Bool = false) -> MetadataImage {
        let ids = (1...3).map { NodeID($0) }
        let nodes = zip(ids, levels).filter { $1 > 0 }.map { id, level in
            NodeRecord(
                id: id,
                name: "n\(id)",
                peerAddress: "",
                clientURLs: [],
                level: FeatureLevel(level)
            )
        }
        var members = ids.map { MemberRecord(id: $0, peerURLs: []) }
        if learner { members.append(MemberRecord(id: NodeID(4), peerURLs: [], isLearner: true)) }
        return MetadataImage(nodes: nodes, members: members)
    }

    @Test func whoIsOlderThanAllOthersIsNotTaken() {
        #expect(!image([4, 4, 0]).takes(old, of: NodeID(3)))
        #expect(!image([4, 4, 4], learner: true).takes(old, of: NodeID(4)))
        #expect(!image([4, 4, 4]).takes(old, of: NodeID(3)), "back to an older version")
        #expect(image([4, 4, 0]).takes(new, of: NodeID(3)))
    }

    @Test func aFormerMemberHoldsTheLevelOnlyIfItCanStillBeAPeer() {
        func level(withFormer former: FeatureLevel) -> FeatureLevel? {
            let all = image([16, 16, 16])
            let removed = [FormerMember(id: NodeID(9), level: former)]
            return MetadataImage(nodes: all.nodes, members: all.members, removed: removed)
                .level(amongPeers: [NodeID(9)])
        }
        #expect(level(withFormer: .previousRelease) == .previousRelease)
        #expect(level(withFormer: FeatureLevel(13)) == FeatureLevel(16))
    }

    @Test(arguments: [(0, true), (9, false), (10, true)] as [(UInt8, Bool)])
    func aSystemKeyspaceIsRejectedOnlyInAnOlderLog(level: UInt8, isCreated: Bool) {
        var controller = Controller(image: image([level, 0, 0]))
        _ = controller.apply(.keyspaceCreated("__martlet_flags"))
        #expect((controller.image.keyspace(named: "__martlet_flags") != nil) == isCreated)
    }

    /// Nobody can say yet what the cluster is to be.
    @Test func whileItBeginsAnyVersionIsTaken() {
        #expect(image([4, 0, 0]).takes(old, of: NodeID(3)))
        #expect(image([0, 0, 0]).takes(old, of: NodeID(1)))
        #expect(MetadataImage().takes(old, of: NodeID(1)))
    }

    @Test func whileItIsUpgradedAnyIsTakenThatIsNoOlderThanTheRest() {
        let image = image([4, 4, 3], learner: true)
        #expect(image.takes(old, of: NodeID(4)))
        #expect(image.takes(old, of: NodeID(1)), "back to an older version")
        #expect(image.takes(old, of: NodeID(3)), "started again")
        #expect(!image.takes(FeatureLevel(2), of: NodeID(4)))
    }
}
