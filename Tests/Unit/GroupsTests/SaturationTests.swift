import MartletController
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletStorage

/// Three nodes, of which one is always the last to sync; node 1 leads the partition.
@Suite struct SaturationTests {
    private let partition = GroupID(1024)

    private func makeCluster(_ configure: (inout ShardSettings) -> Void) -> ShardCluster {
        var settings = ShardSettings()
        configure(&settings)
        let cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.createTopic(replicas: 3, at: 1)
        for node: UInt64 in 1...3 {
            cluster.finishSaves(at: node)
            cluster[node].facts = []
        }
        return cluster
    }

    private func stepDowns(_ member: ShardCluster.Member) -> Set<StepDownReason> {
        Set(
            member.facts.compactMap {
                if case .lostLeadership(_, _, let why) = $0 { why } else { nil }
            }
        )
    }

    /// Produces about 24 kB/s, while each append of `node` takes a tick and the next one is waiting.
    private func produce(_ cluster: ShardCluster, ticks: Int, last node: UInt64) {
        cluster[node].isDiskHanging = true
        for _ in 0..<ticks {
            cluster.produce(1, to: partition, at: 1)
            cluster.tick()
            cluster.produce(1, to: partition, at: 1)
            cluster.finishAppend(at: node)
            cluster.settle()
        }
    }

    private func dropEntries(for member: ShardCluster.Member) {
        member.losesItem = {
            guard case .raft(_, let message) = $0, case .append = message.body else { return false }
            return true
        }
    }

    private func pausesProducers(_ cluster: ShardCluster) -> Bool {
        cluster[1].shard.partitions.memory.journalCongestion?.pauses(.soleTenant) == true
    }

    @Test(arguments: [(1_000, false), (1_000_000, true)])
    func theLastDiskIsSlowOnlyIfItWritesLittle(loadedRate: Int, isSlow: Bool) {
        let cluster = makeCluster { $0.loadedBytesPerSecond = loadedRate }
        produce(cluster, ticks: 60, last: 1)
        #expect(stepDowns(cluster[1]) == (isSlow ? [.diskSlow] : []))
    }

    @Test func aLoadedDiskThatStopsLosesItsLeaderships() {
        let cluster = makeCluster { $0.loadedBytesPerSecond = 1_000 }
        produce(cluster, ticks: 20, last: 1)
        cluster.tick(45)
        #expect(stepDowns(cluster[1]) == [.diskStalled])
    }

    @Test func aLoadedNodeThatWasLeftBehindIsSlow() {
        let cluster = makeCluster { $0.loadedBytesPerSecond = 1_000 }
        let shard = cluster[1].shard
        shard.partitions.resources.writeLoad.noteLeftBehind(at: shard.engine.context.now)
        produce(cluster, ticks: 20, last: 1)
        #expect(stepDowns(cluster[1]) == [.diskSlow])
    }

    @Test func nodesThatTakeTurnsAtBeingLateAreNotStarved() {
        let cluster = makeCluster { _ in }
        func run(ticks: Int, late: [UInt64]) {
            for node: UInt64 in 1...3 { cluster[node].pace = late.contains(node) ? 3 : 1 }
            for _ in 0..<ticks {
                cluster.produce(1, to: partition, at: 1)
                cluster.tick()
            }
        }
        run(ticks: 6, late: [1, 2, 3])
        // Node 3's turn must come before 60 punctual ticks have ended its comparison.
        run(ticks: 21, late: [])
        for turn: UInt64 in 0..<12 { run(ticks: 18, late: [turn % 3 + 1]) }
        #expect(cluster.members.allSatisfy { stepDowns($0).isEmpty })
        run(ticks: 150, late: [1])
        #expect(stepDowns(cluster[1]) == [.cpuStarved])
    }

    @Test func recurringSlownessMustLastLonger() {
        let cluster = makeCluster { _ in }
        produce(cluster, ticks: 20, last: 1)
        #expect(stepDowns(cluster[1]) == [.diskSlow])
        cluster[1].isDiskHanging = false
        cluster.finishAppend(at: 1)
        cluster.tick(600)
        cluster[1].facts = []
        produce(cluster, ticks: 20, last: 1)
        #expect(cluster[1].shard.status(partition)?.isLeader == true)
        produce(cluster, ticks: 50, last: 1)
        #expect(stepDowns(cluster[1]) == [.diskSlow])
    }

    @Test func anIsolatedLeaderReportsTheLostQuorum() {
        let cluster = makeCluster { _ in }
        cluster[1].isCutOff = true
        cluster.tick(60)
        #expect(stepDowns(cluster[1]) == [.quorumLost])
    }

    @Test(arguments: [1, 3] as [UInt64])
    func theLastDiskStillTakesSnapshots(node: UInt64) throws {
        let cluster = makeCluster { ($0.snapshotEntries, $0.loadedBytesPerSecond) = (10, 1_000) }
        produce(cluster, ticks: 10, last: node)
        // A follower learns of the last commit with the next heartbeat.
        cluster.tick()
        let replica = try #require(cluster[node].shard.engine.replicas[partition])
        #expect(replica.snapshots.isSaving)
        if !replica.isLeader {
            #expect(replica.raft.durableIndex < replica.raft.commitIndex)
            #expect(replica.raft.appliedIndex == replica.raft.durableIndex)
            cluster.finishAppend(at: node)
            cluster.settle()
        }
        #expect(cluster[node].shard.partition(partition)?.highWatermark == Offset(20))
    }

    @Test func producersWaitForAFollowerAtMostHalfOfTheTime() {
        let cluster = makeCluster { _ in }
        cluster[1].shard.engine.flow.limitMemory(to: 4_000, shardCount: 1)
        dropEntries(for: cluster[3])
        cluster.produce(10, to: partition, at: 1)
        func pausedTicks(of count: Int) -> Int {
            (0..<count).count { _ in
                cluster.tick()
                return pausesProducers(cluster)
            }
        }
        #expect(pausedTicks(of: FlowPolicy.creditTicksMax) == FlowPolicy.creditTicksMax)
        #expect(pausedTicks(of: 40) == 20)
        cluster[3].losesItem = nil
        cluster.tick(3)
        #expect(pausedTicks(of: 10) == 0)
    }

    @Test func largePutsWaitForAFollower() {
        let cluster = makeCluster { $0.recordMemoryBytes = 1 << 20 }
        let leader = cluster.electLeader()
        let follower = cluster[cluster.follower(of: leader)]
        dropEntries(for: follower)
        cluster.put("a", ByteSlice([UInt8](repeating: 7, count: 1 << 20)), at: leader, as: 1)
        cluster.tick(2)
        cluster.put("b", "2", at: leader, as: 2)
        cluster.tick(2)
        #expect(cluster.answer(at: leader, to: 2) == nil)
        follower.losesItem = nil
        cluster.tick(3)
        #expect(cluster.answer(at: leader, to: 2) == "revision 3")
    }

    enum Ending: CaseIterable { case catchesUp, dies, stalls, exceedsMemory, leaderStepsDown }

    @Test(arguments: Ending.allCases)
    func theLogIsKeptForALiveFollowerAndThenFreed(ending: Ending) throws {
        let cluster = makeCluster { ($0.snapshotEntries, $0.raft.catchUpEntries) = (10, 0) }
        let leader = cluster.electLeader()
        let follower = cluster.follower(of: leader)
        let engine = cluster[leader].shard.engine
        let replica = try #require(engine.replicas[.defaultKeyspace])
        let needed = replica.raft.lastIndex.next
        dropEntries(for: cluster[follower])
        for request: UInt64 in 1...20 { cluster.put("a", "1", at: leader, as: request) }
        cluster.tick(2)
        cluster.finishSaves(at: leader)
        cluster.tick(50)
        #expect(replica.raft.firstIndex == needed && replica.raft.snapshot.index > needed)
        switch ending {
        case .catchesUp: cluster[follower].losesItem = nil
        case .dies: cluster.stop(follower)
        case .stalls: cluster.tick(FlowPolicy.lagTicksMax)
        case .exceedsMemory: engine.flow.limitMemory(to: 100, shardCount: 1)
        case .leaderStepsDown: _ = cluster[leader].shard.transferAllLeaderships()
        }
        cluster.tick(15)
        #expect(replica.raft.firstIndex == replica.raft.snapshot.index.next)
        #expect((cluster.value(of: "a", at: follower) == "1") == (ending == .catchesUp))
    }
}
