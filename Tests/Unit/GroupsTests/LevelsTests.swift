import MartletController
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletGroups

/// Nodes of two versions in one cluster.
@Suite struct LevelsTests {
    /// A command of the newest level.
    private let news = ClusterRecord.ownerDeleted(.user("nobody"), at: 0)
    private let old = FeatureLevel(13)

    private func foundedCluster(older: [UInt64] = [3]) -> ShardCluster {
        let cluster = ShardCluster(nodes: 3, older: older)
        let leader = cluster.electLeader()
        let members = cluster.nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }
        cluster[leader].shard.propose(.membersFounded(members))
        cluster.tick(5)
        // An older leader would take nothing that it does not know.
        if cluster[3].shard.status(.control)?.isLeader == true {
            let waiter = Waiter(client: 1, request: 0)
            cluster[3].shard.transferLeadership(of: .control, to: NodeID(1), for: waiter)
            cluster.tick(5)
        }
        return cluster
    }

    private func register(_ node: UInt64, _ level: FeatureLevel, in cluster: ShardCluster) {
        let record = NodeRecord(
            id: NodeID(node),
            name: "n\(node)",
            peerAddress: "n\(node):1",
            clientURLs: [],
            level: level
        )
        cluster[node].shard.propose(.nodeRegistered(record))
        cluster.tick(5)
    }

    private func ask(
        _ cluster: ShardCluster,
        _ record: ClusterRecord,
        as request: UInt64
    ) -> String? {
        cluster[1].shard.propose(record, for: Waiter(client: 1, request: request))
        cluster.tick(5)
        return cluster.answer(at: 1, to: request)
    }

    /// The control group's answer is that the user does not exist.
    private func isApplied(_ answer: String?) -> Bool { answer?.hasPrefix("refused") == true }

    private func accepting(in cluster: ShardCluster) -> [Bool] {
        cluster.members.map(\.shard.controlPlane.cluster.acceptsEarlierReleases)
    }

    /// New nodes on the data of a cluster with these levels.
    private func restartedCluster(at levels: [FeatureLevel]) -> ShardCluster {
        let cluster = foundedCluster(older: [])
        for (node, level) in zip(cluster.nodes, levels).reversed() {
            register(node.number, level, in: cluster)
        }
        return cluster
    }

    @Test func earlierReleasesArePeersOnlyAtThePreviousReleasesLevel() {
        let cluster = foundedCluster(older: [])
        #expect(accepting(in: cluster) == [true, true, true])
        register(1, .newest, in: cluster)
        #expect(accepting(in: cluster) == [true, true, true], "the other founders may be older")
        register(3, .previousRelease, in: cluster)
        register(2, .newest, in: cluster)
        #expect(accepting(in: cluster) == [true, true, true])
        register(3, .newest, in: cluster)
        #expect(accepting(in: cluster) == [false, false, false])
    }

    @Test func anOlderClusterTakesOnlyRegistrationsUntilAllHaveRegisteredAgain() {
        let cluster = restartedCluster(at: [old, old, old])
        #expect(accepting(in: cluster) == [false, false, false])
        #expect(cluster[1].shard.startupWait == .upgrade)
        #expect(cluster[1].shard.controlPlane.cluster.commonLevel == .previousRelease)
        for node: UInt64 in 1...2 { register(node, .newest, in: cluster) }
        #expect(ask(cluster, .keyspaceCreated("orders"), as: 1) == "noLeader")
        cluster.put("k", "v", at: 1, as: 2)
        cluster.tick(5)
        #expect(cluster.answer(at: 1, to: 2) == nil)
        register(3, .newest, in: cluster)
        #expect(cluster.value(of: "k", at: 3) == "v")
        #expect(ask(cluster, .keyspaceCreated("orders"), as: 3)?.hasPrefix("keyspace") == true)
        #expect(accepting(in: cluster) == [false, false, false])
    }

    @Test func aNodeThatMayHaveMissedThePreviousUpgradeChecksAgain() {
        let cluster = foundedCluster(older: [])
        register(3, .previousRelease, in: cluster)
        register(1, old, in: cluster)
        register(2, old, in: cluster)
        #expect(accepting(in: cluster) == [false, false, false])
        cluster[3].isCutOff = true
        cluster.tick(100)
        for node: UInt64 in 1...2 { register(node, .previousRelease, in: cluster) }
        cluster.tick(600)
        #expect(cluster[3].shard.metadata?.level == old)
        #expect(accepting(in: cluster) == [true, true, true], "the others may have gone on")
        cluster[3].isCutOff = false
        cluster.tick(100)
        #expect(cluster[3].shard.metadata?.level == .previousRelease)
        #expect(cluster[3].shard.startupWait != .upgrade)
    }

    /// It may have been given a vote.
    @Test func aNodeThatHasNotRegisteredRefusesNobody() {
        let cluster = foundedCluster(older: [])
        for node: UInt64 in 1...2 { register(node, old, in: cluster) }
        #expect(accepting(in: cluster) == [false, false, true])
    }

    @Test func aMemberThatStaysDownDoesNotHoldBackAFullStopUpgrade() {
        let cluster = restartedCluster(at: [old, old, old])
        cluster[3].isCutOff = true
        cluster.tick(200)
        #expect(cluster[1].shard.metadata?.node(NodeID(3))?.level == old, "the live nodes go first")
        for node: UInt64 in 1...2 { register(node, .newest, in: cluster) }
        cluster.tick(100)
        #expect(cluster[1].shard.metadata?.level == .newest)
        #expect(isApplied(ask(cluster, news, as: 1)))
        #expect(accepting(in: cluster) == [false, false, false])
    }

    @Test(arguments: [FeatureLevel(13), .previousRelease])
    func onlyThePreviousReleasesLevelIsHeld(level: FeatureLevel) {
        let cluster = restartedCluster(at: [.previousRelease, level, level])
        defer { withExtendedLifetime(cluster) {} }
        let coordinator = cluster[1].shard.controlPlane.upgrade
        coordinator.isHolding = true
        cluster.tick(20)
        #expect(coordinator.levelToRegister == (level == old ? .newest : .previousRelease))
    }

    @Test func whatAnOlderNodeDoesNotKnowIsRefusedUntilItIsUpgraded() {
        let cluster = foundedCluster()
        register(3, .previousRelease, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        #expect(ask(cluster, news, as: 1) == "olderNodes")
        #expect(ask(cluster, .keyspaceCreated("orders"), as: 2)?.hasPrefix("keyspace") == true)
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        register(3, .newest, in: cluster)
        #expect(isApplied(ask(cluster, news, as: 3)))
    }

    /// Else one node that was started by mistake would take from all clients what they have.
    @Test func whoIsOlderThanAllOthersDoesNotLowerWhatTheClusterCanDo() {
        let cluster = foundedCluster()
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        register(3, .previousRelease, in: cluster)
        #expect(cluster[1].shard.metadata?.node(NodeID(3)) == nil)
        #expect(isApplied(ask(cluster, news, as: 1)))
        #expect(cluster[3].shard.isStopped)
    }

    /// Who has just joined has heard of nobody yet, and forwards what an older node does not know.
    @Test func aLeaderDoesNotTakeWhatAnOlderNodeDoesNotKnow() {
        let cluster = foundedCluster()
        register(3, .previousRelease, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        let origin: UInt64 = cluster[1].shard.status(.control)?.isLeader == true ? 2 : 1
        cluster[origin].shard.controlPlane.cluster.local.commonLevel = .newest
        cluster[origin].shard.propose(news, for: Waiter(client: 1, request: 1))
        cluster.tick(5)
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        cluster[origin].shard.controlPlane.cluster.local.commonLevel = .previousRelease
        cluster.tick(5)
        #expect(cluster.answer(at: origin, to: 1) == "olderNodes")
    }

    /// Its groups have yet to let it go, and may need its vote for that.
    @Test func whoIsRemovedCountsUntilNoGroupHasIt() {
        let cluster = foundedCluster()
        register(3, .previousRelease, in: cluster)
        for node in 1...2 as ClosedRange<UInt64> { register(node, .newest, in: cluster) }
        cluster[1].shard.propose(.memberRemoved(NodeID(3)))
        cluster.settle()
        #expect(cluster[1].shard.metadata?.isRemoved(NodeID(3)) == true)
        cluster[1].shard.propose(news, for: Waiter(client: 1, request: 1))
        cluster.settle()
        #expect(cluster.members.allSatisfy { !$0.shard.isStopped })
        cluster.tick(40)
        #expect(cluster.answer(at: 1, to: 1) == "olderNodes")
        #expect(isApplied(ask(cluster, news, as: 2)))
    }

    /// Nobody knew its version; to skip the command would make its state another than the others'.
    @Test func aNodeStopsBeforeACommandThatItDoesNotKnow() throws {
        let cluster = foundedCluster()
        #expect(isApplied(ask(cluster, news, as: 1)))
        #expect(cluster[3].shard.isStopped)
        let index = try #require(
            cluster[3].facts.lazy.compactMap {
                if case .outdated(.control, let index) = $0 { index } else { nil }
            }.first
        )
        #expect(cluster[3].shard.status(.control)?.appliedIndex == index.previous)
    }
}
