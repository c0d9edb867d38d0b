import MartletGroups
import MartletKeyspace
import MartletModel
import MartletRaftCore
import Testing

/// One leader's part of a backup's cut.
@Suite struct LogCutTests {
    private let cluster = ShardCluster(nodes: 3)
    private let leader: UInt64

    init() {
        leader = cluster.electLeader()
        cluster.tick(5)
        cluster.put("a", "1", at: leader, as: 1)
        cluster.settle()
    }

    private func begin(at node: UInt64) -> LogCut<Int64> {
        let shard = cluster[node].shard
        return LogCut(shard.engine) { shard.keyspace($0.id)?.keyspace.revision.number ?? -1 }
    }

    private func revision(in cut: LogCut<Int64>) -> String {
        switch cut.state(of: .defaultKeyspace) {
        case .reached(let revision): "\(revision)"
        case .pending: "pending"
        case .lost: "lost"
        }
    }

    private func witness(at end: [CutWitness]) throws -> CutWitness {
        try #require(end.first { $0.group == .defaultKeyspace })
    }

    @Test func noWriteIsVisibleAnywhereDuringTheHoldAndTheStateOutlastsThem() throws {
        let (cut, follower) = (begin(at: leader), cluster.follower(of: leader))
        cluster.put("b", "2", at: leader, as: 2)
        cluster.put("c", "3", at: follower, as: 3)
        cluster.tick(3)
        for node: UInt64 in 1...3 {
            #expect(cluster.value(of: "b", at: node) == nil)
            #expect(cluster.value(of: "c", at: node) == nil)
        }
        #expect(try witness(at: cut.end()).quorums == [cluster.nodes])
        cluster.settle()
        #expect(cluster.answer(at: follower, to: 3) == "revision 4")
        #expect(revision(in: cut) == "2")
        cut.discardAll()
        #expect(cluster[leader].shard.engine.replicas[.defaultKeyspace]?.isMarked == false)
    }

    @Test(arguments: [true, false])
    func aHoldThatEndedEarlyCountsOnlyIfNothingWasWritten(writes: Bool) throws {
        let cut = begin(at: leader)
        cut.resume()
        if writes { cluster.put("b", "2", at: leader, as: 2) }
        cluster.settle()
        #expect(try witness(at: cut.end()).quorums.isEmpty == writes)
        #expect(revision(in: cut) == (writes ? "lost" : "2"))
    }

    @Test func aSleepingGroupStaysAsleep() throws {
        cluster.tick(100)
        let raft = { cluster[leader].shard.engine.replicas[.defaultKeyspace]?.raft }
        try #require(raft()?.isQuiescent == true)
        let cut = begin(at: leader)
        _ = cut.end()
        #expect(revision(in: cut) == "2")
        cluster.settle()
        #expect(raft()?.isQuiescent == true)
    }

    @Test func aMarkedEntryThatAnotherLeaderOverwritesIsLost() throws {
        cluster[leader].isCutOff = true
        cluster.put("b", "2", at: leader, as: 2)
        cluster.settle()
        let cut = begin(at: leader)
        let term = try witness(at: cut.end()).term
        #expect(revision(in: cut) == "pending")
        let successor = cluster.electLeader()
        #expect(try witness(at: begin(at: successor).end()).term > term)
        cluster.put("c", "3", at: successor, as: 3)
        cluster[leader].isCutOff = false
        cluster.tick(40)
        #expect(revision(in: cut) == "lost")
    }
}
