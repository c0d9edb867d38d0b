import MartletController
import MartletModel
import Testing

private let hot = 100 << 20

extension PlacedCluster {
    /// Runs the reconciler for some intervals, and returns the moves that it starts.
    @discardableResult
    fileprivate mutating func run(_ intervals: Int, _ rates: (Int) -> [GroupRate]) -> [PlannedMove]
    {
        (0..<intervals).flatMap { interval in
            observations.load.record([rates(interval)])
            var scheduler = MoveScheduler(plan)
            let batch = scheduler.nextBatch(in: image)
            observations.load.noteStarted(batch)
            apply(.movesStarted(batch.map(\.move)))
            concludeMoves()
            return batch
        }
    }

    fileprivate func heat(_ rate: Int = hot, where isHot: ([NodeID]) -> Bool) -> [GroupRate] {
        partitions.filter { isHot($0.replicas) }.map { GroupRate($0.group, written: rate) }
    }

    /// The bytes that each node receives and sends.
    fileprivate func loads(_ rates: [GroupRate]) -> [Int] {
        var loads = image.members.map { _ in 0 }
        for rate in rates {
            let nodes = (image.replicatedGroup(rate.group)?.replicas ?? []).map {
                Int($0.number) - 1
            }
            loads[nodes[0]] += rate.written + rate.fetched
            for follower in nodes.dropFirst() {
                loads[nodes[0]] += rate.written
                loads[follower] += rate.written
            }
        }
        return loads
    }

    fileprivate init(_ racks: String, partitions count: Int, replicas: Int = 3) {
        self.init(racks)
        createTopic(count, replicas: replicas)
        settle()
        for group in partitions { observations.groupSizes[group.group] = 1 << 20 }
    }
}

@Suite struct LoadBalancerTests {
    private struct Generator {
        var state: UInt64

        mutating func below(_ bound: Int) -> Int {
            state = state &* 2_862_933_555_777_941_757 &+ 3_037_000_493
            return Int(state >> 33) % bound
        }

        /// The rates, each off by up to a tenth.
        mutating func jitter(_ rates: [GroupRate]) -> [GroupRate] {
            rates.map {
                GroupRate(
                    $0.group,
                    written: $0.written / 100 * (90 + below(21)),
                    fetched: $0.fetched
                )
            }
        }
    }

    @Test func hotLeadersAreSpreadOneExchangeAtATime() {
        var cluster = PlacedCluster("---", partitions: 9)
        let rates = cluster.heat { $0[0] == NodeID(1) }
        #expect(cluster.run(LoadHistory.windowIntervals - 1) { _ in rates } == [])
        #expect(cluster.run(1) { _ in rates }.map(\.reason) == [.leaderLoad, .leaderLoad])
        #expect(cluster.run(60) { _ in rates }.map(\.reason) == [.leaderLoad, .leaderLoad])
        #expect(cluster.loads(rates) == [5 * hot, 5 * hot, 5 * hot])
    }

    @Test(arguments: 0..<6)
    func aStallWhileAnEvenLoadBeginsMovesNothing(stalledFrom start: Int) {
        var cluster = PlacedCluster("---", partitions: 9)
        let (even, stalled) = (cluster.heat { _ in true }, cluster.heat { $0[0] != NodeID(1) })
        let loads =
            Array(repeating: [], count: LoadHistory.windowIntervals)
            + Array(repeating: even, count: start) + [stalled, stalled]
            + Array(repeating: even, count: LoadHistory.windowIntervals)
        for rates in loads { #expect(cluster.run(1) { _ in rates } == []) }
    }

    @Test func leadershipReturnsThroughAThirdNode() {
        var cluster = PlacedCluster("-----")
        let ring: [[UInt64]] = [[1, 2, 3], [2, 3, 4], [3, 4, 5], [4, 5, 1], [5, 1, 2]]
        cluster.createTopic(10, name: "t", at: ring + ring)
        cluster.configure("t", "replication.factor", "3")
        let rates = cluster.heat { $0[0] == NodeID(1) }
        #expect(cluster.run(40) { _ in rates }.count == 3)
        #expect(cluster.loads(rates).max() == 4 * hot)
    }

    @Test func exchangesBetweenTopicsAreNotUndone() throws {
        var cluster = PlacedCluster("---", partitions: 12)
        cluster.createTopic(1, name: "single")
        cluster.createTopic(12, name: "idle")
        cluster.settle()
        let single = try #require(cluster.image.topic(named: "single")?.partitions.first)
        let busy = try #require(cluster.image.topic(named: "t1")?.partitions)
        let rates =
            busy.map { GroupRate($0.group, written: 0, fetched: hot) }
            + [GroupRate(single.group, written: 0, fetched: 6 * hot)]
        #expect(cluster.run(100) { _ in rates }.map(\.reason) == [.leaderLoad, .leaderLoad])
        #expect(cluster.loads(rates).max() == 9 * hot)
    }

    @Test func keyspacesOnEveryNodeAreSpreadToo() {
        var cluster = PlacedCluster("---")
        for number in 0..<9 { cluster.apply(.keyspaceCreated("k\(number)")) }
        cluster.settle()
        func leader(_ group: GroupID) -> NodeID? {
            cluster.image.keyspace(of: group).flatMap { cluster.image.plannedLeader(of: $0) }
        }
        let groups = cluster.image.keyspaces.map(\.group).filter {
            $0 != .defaultKeyspace && leader($0) == NodeID(1)
        }
        cluster.run(20) { _ in groups.map { GroupRate($0, written: hot) } }
        #expect(groups.compactMap(leader).sorted() == cluster.image.votingMembers)
    }

    @Test func replicasMoveWhereLeadersCannot() {
        var cluster = PlacedCluster("---", partitions: 9, replicas: 1)
        let rates = cluster.heat { $0 == [NodeID(1)] }
        #expect(cluster.run(20) { _ in rates }.map(\.reason) == [.replicaLoad, .replicaLoad])
        #expect(cluster.run(60) { _ in rates }.count == 2)
        #expect(cluster.loads(rates) == [hot, hot, hot])
    }

    @Test(arguments: ["---", "aabbc", "-------"], [1, 4, 11, 40])
    func anEvenLoadMovesNothing(racks: String, partitions: Int) {
        var (cluster, random) = (PlacedCluster(racks, partitions: partitions), Generator(state: 1))
        let rates = cluster.heat(100 * hot) { _ in true }
        #expect(cluster.run(30) { _ in random.jitter(rates) } == [])
    }

    @Test func lightLoadsAndBurstsMoveNothing() {
        var cluster = PlacedCluster("---", partitions: 9)
        let light = cluster.heat(1 << 20) { $0[0] == NodeID(1) }
        let heavy = cluster.heat { $0[0] == NodeID(1) }
        #expect(cluster.run(50) { $0 % 10 < 4 ? heavy : light } == [])
        cluster.set(BalancerSettings.minLoadSetting, "\(Int.max)")
        #expect(cluster.run(20) { _ in heavy } == [])
    }

    @Test func aLoadThatStaysWithItsNodeIsChasedLessAndLess() {
        var cluster = PlacedCluster("---", partitions: 30)
        let active = (0..<500).filter { _ in
            let rates = cluster.heat { $0[0] == NodeID(1) }
            return !cluster.run(1) { _ in rates }.isEmpty
        }
        let pauses = zip(active, active.dropFirst()).map { $1 - $0 - 1 }.filter { $0 > 0 }
        #expect(pauses == [60, 120, 240] && active.count == 20)
    }

    @Test func aGroupThatHasMovedWaitsForItsCooldown() {
        var cluster = PlacedCluster("---", partitions: 6)
        let first = cluster.heat { $0[0] == NodeID(1) }
        let moves = cluster.run(LoadHistory.windowIntervals) { _ in first }.map(\.move)
        let second = cluster.heat { $0[0] == moves.first?.to[0] }
        let later = cluster.run(LoadHistory.cooldownIntervals - 1) { _ in second }.map(\.move.group)
        #expect(later.count == 2 && !moves.contains { later.contains($0.group) })
    }

    @Test func whatStopsOtherBalancingStopsThisToo() {
        let obstacles: [(inout PlacedCluster) -> Void] = [
            { $0.kill(3, isDead: false) },
            { $0.set(BalancerSettings.enableSetting, "false") },
            { $0.observations.full = [NodeID(2), NodeID(3)] },
        ]
        for obstacle in obstacles {
            var cluster = PlacedCluster("---", partitions: 9)
            let (before, rates) = (cluster.partitions, cluster.heat { $0[0] == NodeID(1) })
            obstacle(&cluster)
            cluster.run(20) { _ in rates }
            #expect(cluster.partitions == before)
        }
    }

    @Test func aPartitionThatOverloadsAnyNodeStaysAndIsNamed() {
        var cluster = PlacedCluster("-----", partitions: 10)
        let rates = [GroupRate(cluster.partitions[3].group, written: hot)]
        #expect(cluster.run(40) { _ in rates } == [])
        #expect(cluster.observations.load.immovablePartitions(in: cluster.image, down: []) == rates)
        let even = cluster.heat { _ in true }
        cluster.run(9) { _ in even }
        #expect(cluster.observations.load.immovablePartitions(in: cluster.image, down: []) == [])
    }

    /// A noisy skew lowers the peak, comes to rest, breaks no rule and gives no other balancer work.
    @Test(arguments: 1...30 as ClosedRange<UInt64>)
    func randomSkewsConverge(seed: UInt64) {
        var random = Generator(state: seed)
        let racks = ["-----", "abcabc", "---------", "abcabcabcabc"][random.below(4)]
        var cluster = PlacedCluster(racks, regions: "eeeeuuuuuuuu")
        cluster.createTopic(2, name: "manual", at: [[1, 2, 3], [1, 3, 2]])
        cluster.createTopic(racks.count * (6 + random.below(4)))
        cluster.createTopic(1 + random.below(12), replicas: 1)
        cluster.createTopic(3, ["placement.regions": "e"])
        cluster.createTopic(3, ["placement.leader.region": "e"])
        if !racks.contains("a") { cluster.apply(.memberDrained(NodeID(5), random.below(2) == 0)) }
        for group in cluster.partitions {
            cluster.observations.groupSizes[group.group] = random.below(4 << 10) << 20
        }
        cluster.settle()
        let rates = cluster.partitions.map { group in
            let rate =
                group.replicas[0] == NodeID(1) ? hot + random.below(hot) : random.below(hot / 10)
            return GroupRate(group.group, written: rate, fetched: rate * random.below(3))
        }
        let before = cluster
        let moves = cluster.run(200) { _ in random.jitter(rates) }
        #expect(moves.first?.reason == .leaderLoad)
        // An exchange may make room for evening out a topic that the nodes' totals had kept skewed.
        let leads = before.leaderCounts(before.image.topic(named: "t2")?.partitions).filter {
            $0 > 0
        }
        let wasSkewed = (leads.max() ?? 0) - (leads.min() ?? 0) > 2
        #expect(
            moves.allSatisfy {
                $0.reason >= .leaderLoad || wasSkewed && $0.reason == .leaderBalance
            }
        )
        #expect(cluster.loads(rates).max() ?? 0 < (before.loads(rates).max() ?? 0) / 10 * 8)
        #expect(cluster.replicaCounts() == before.replicaCounts())
        #expect(cluster.leaderCounts() == before.leaderCounts())
        #expect(cluster.image.topic(named: "manual") == before.image.topic(named: "manual"))
        #expect(cluster.image.auditPlacement().allSatisfy { $0.violations.isEmpty })
        #expect(moves.count <= rates.count)
        cluster.run(60) { _ in rates }
        #expect(cluster.run(20) { _ in rates } == [])
    }
}
