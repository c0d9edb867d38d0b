import MartletController
import MartletGroups
import MartletModel
import Testing

/// Leaderships go back to whom they were planned for.
@Suite struct ReturnTests {
    private let cluster = ShardCluster(nodes: 3)
    private let groups = (0..<6).map { GroupID(1024 + $0) }

    init() {
        let leader = cluster.electLeader()
        let members = cluster.nodes.map {
            MemberRecord(id: $0, peerURLs: ["http://127.0.0.1:\(2380 + $0.number)"])
        }
        cluster[leader].shard.propose(.membersFounded(members))
        cluster.tick(5)
        for number in 0..<6 { cluster[1].shard.propose(.keyspaceCreated("k\(number)")) }
        cluster.tick(30)
    }

    private var leaders: [UInt64?] { leaders(seenBy: 1) }

    private func leaders(seenBy node: UInt64) -> [UInt64?] {
        groups.map { cluster[node].shard.status($0)?.leader?.number }
    }

    private var terms: [Term?] { groups.map { cluster[1].shard.status($0)?.term } }

    @Test func whoWasAwayLeadsAgain() {
        #expect(leaders == [1, 2, 3, 1, 2, 3])
        cluster[3].isCutOff = true
        cluster.tick(100)
        #expect(!leaders.contains(3))
        cluster[3].isCutOff = false
        cluster.tick(600)
        #expect(leaders == [1, 2, 3, 1, 2, 3])
    }

    @Test func whoIsAskedForLeadsAtOnce() {
        cluster.tick(120)
        for number: UInt64 in 1...3 {
            cluster[number].shard.transferLeadership(
                of: groups[0],
                to: NodeID(2),
                for: Waiter(client: 1, request: 9)
            )
        }
        cluster.tick(5)
        #expect(leaders[0] == 2)
        cluster[3].shard.propose(.leadersWanted([groups[0]]))
        cluster.tick(5)
        #expect(leaders[0] == 1)
    }

    /// It may have what nobody writes to, and so be asked; it declines what it could not be elected for.
    @Test func whoseDiskTakesNothingLeadsNothingUntilItDoes() {
        cluster.tick(120)
        cluster[1].isDiskFull = true
        cluster.put("a", "1", at: 2, as: 1)
        cluster.tick(300)
        #expect(!leaders(seenBy: 2).contains(1))
        #expect(!leaders(seenBy: 2).contains(nil))
        cluster[1].isDiskFull = false
        cluster.tick(2_000)
        #expect(leaders == [1, 2, 3, 1, 2, 3])
    }

    /// It answers its clients for a while, and would take what it leads then with it.
    @Test func whoIsAboutToStopGetsNothingBack() {
        cluster.tick(120)
        var rounds = 0
        while cluster[1].shard.resignForShutdown(), rounds < 10 {
            cluster.tick()
            rounds += 1
        }
        cluster.tick(100)
        #expect(!leaders(seenBy: 2).contains(1))
        let before = terms
        cluster[2].shard.propose(.leadersWanted([groups[0]]))
        cluster.tick(5)
        #expect(!leaders(seenBy: 2).contains(1))
        #expect(terms == before)
    }

    /// Each freeze costs its clients an election: it is trusted ever less often.
    @Test func whoFreezesAgainAndAgainSeldomLeads() {
        var returns = 0
        for _ in 0..<16 {
            cluster.tick(160)
            if leaders[2] == 3 { returns += 1 }
            cluster[3].isCutOff = true
            cluster.tick(30)
            cluster[3].isCutOff = false
        }
        #expect(returns > 1)
        #expect(returns < 13)
    }

    @Test func whatAFormerMemberShouldLeadOthersLeadForGood() {
        cluster[1].shard.propose(.memberRemoved(NodeID(3)))
        cluster.tick(600)
        #expect(!leaders.contains(3))
        #expect(!leaders.contains(nil))
        let before = terms
        cluster.tick(1_000)
        #expect(terms == before)
    }
}
