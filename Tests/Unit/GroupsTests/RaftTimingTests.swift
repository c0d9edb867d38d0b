import MartletGroups
import MartletModel
import MartletRaftCore
import Testing

@Suite struct RaftTimingTests {
    /// 10 ticks between heartbeats, and an election timeout of 100.
    private let slow = RaftTiming(heartbeatMilliseconds: 500, electionMilliseconds: 5_000)

    private func cluster(_ timing: RaftTiming, quiesceTicks: Int = 0) -> ShardCluster {
        var settings = ShardSettings()
        settings.apply(timing)
        settings.raft.quiesceTicks = quiesceTicks
        return ShardCluster(nodes: 3, settings: settings)
    }

    private func terms(_ cluster: ShardCluster) -> [Term?] {
        cluster.members.map { $0.shard.status(.defaultKeyspace)?.term }
    }

    private func leaders(_ cluster: ShardCluster) -> Int {
        cluster.members.count {
            !$0.isCutOff && $0.shard.status(.defaultKeyspace)?.isLeader == true
        }
    }

    @Test(
        arguments: [
            (nil, nil, 50, 500), (100, 1_000, 100, 1_000), (250, nil, 250, 2_500),
            (nil, 3_000, 50, 3_000), (120, 1_010, 100, 1_050), (10, 100, 50, 250),
        ] as [(Int?, Int?, Int, Int)]
    )
    func timingIsRoundedToTicks(given: Int?, timeout: Int?, heartbeat: Int, election: Int) {
        let timing = RaftTiming(heartbeatMilliseconds: given, electionMilliseconds: timeout)
        #expect(timing.heartbeatMilliseconds == heartbeat)
        #expect(timing.electionMilliseconds == election)
    }

    @Test func theDefaultTimingChangesNoSetting() {
        var settings = ShardSettings()
        settings.apply(RaftTiming(heartbeatMilliseconds: nil, electionMilliseconds: nil))
        #expect("\(settings)" == "\(ShardSettings())")
    }

    /// A recent write keeps the group awake; without one it is quiescent.
    @Test(arguments: [false, true], [5, 100])
    func aLeaderIsReplacedAfterTheElectionTimeout(isAwake: Bool, ticks: Int) {
        let heartbeat = ticks / 5
        let cluster = cluster(
            RaftTiming(heartbeatMilliseconds: 50 * heartbeat, electionMilliseconds: 50 * ticks),
            quiesceTicks: isAwake ? 20 * ticks : 0
        )
        let leader = cluster.electLeader()
        if isAwake { cluster.put("a", "1", at: leader, as: 1) }
        cluster.tick(3 * ticks)
        let before = terms(cluster)
        cluster.tick(3 * ticks)
        #expect((cluster[leader].shard.awakeGroupCount > 0) == isAwake)
        cluster[leader].isCutOff = true
        cluster.tick(ticks - heartbeat - 1)
        #expect(terms(cluster) == before)
        cluster.tick(6 * ticks)
        #expect(leaders(cluster) == 1)
    }

    @Test func aRequestOutlastsASlowElection() {
        let cluster = cluster(RaftTiming(heartbeatMilliseconds: 500, electionMilliseconds: 10_000))
        cluster.put("a", "1", at: 1, as: 1)
        cluster.tick(199)
        #expect(cluster.answer(at: 1, to: 1) == nil)
        cluster.tick(250)
        #expect(cluster.answer(at: 1, to: 1) == "revision 2")
    }

    @Test func leasesKeepTheirDuration() {
        let cluster = cluster(slow)
        let leader = cluster.electLeader()
        cluster.grant(1, ttl: 10, at: leader, as: 1)
        cluster.put("a", "1", lease: 1, at: leader, as: 2)
        cluster.tick(198)
        #expect(cluster.value(of: "a", at: leader) == "1")
        cluster.tick(5)
        #expect(cluster.value(of: "a", at: leader) == nil)
    }

    @Test func aNodeIsDownSoonAfterTheElectionTimeout() {
        let cluster = cluster(slow)
        let leader = cluster.electLeader()
        let follower = cluster.follower(of: leader)
        cluster[follower].isCutOff = true
        cluster.tick(100)
        #expect(!cluster[leader].shard.isDown(NodeID(follower)))
        cluster.tick(52)
        #expect(cluster[leader].shard.isDown(NodeID(follower)))
    }

    /// As during a rolling restart that raises the election timeout.
    @Test func anIdleLeaderWithALongerTimeoutKeepsItsFollowers() {
        let patient = RaftTiming(heartbeatMilliseconds: 100, electionMilliseconds: 5_000)
        let cluster = ShardCluster(nodes: 3, timings: [1: patient])
        let leader = cluster.electLeader()
        let waiter = Waiter(client: 1, request: 1)
        cluster[leader].shard.transferLeadership(of: .defaultKeyspace, to: NodeID(1), for: waiter)
        cluster.tick(20)
        let before = terms(cluster)
        cluster.tick(500)
        #expect(cluster[1].shard.status(.defaultKeyspace)?.isLeader == true)
        #expect(terms(cluster) == before)
        #expect(cluster.members.allSatisfy { $0.shard.awakeGroupCount == 0 })
    }

    @Test func aStoppingLeaderHandsOverWithoutWaitingForATimeout() {
        let cluster = cluster(slow)
        let leader = cluster.electLeader()
        cluster.tick(20)
        #expect(cluster[leader].shard.handoverTicks == 200)
        #expect(cluster[leader].shard.resignForShutdown())
        cluster.tick(2)
        #expect(!cluster[leader].shard.resignForShutdown())
        #expect(leaders(cluster) == 1)
    }
}
