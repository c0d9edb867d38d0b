import MartletController
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletPeerWire
import MartletRaftCore
import Testing

@Suite struct ElectionPacingTests {
    private static let window = 4

    /// One topic with far more partitions than may elect at once, all led and asleep.
    private struct Fixture {
        let cluster: ShardCluster
        let partitions: [ReplicatedGroup]

        init(
            nodes: UInt64 = 3,
            partitions count: Int = 240,
            window: Int = ElectionPacingTests.window
        ) throws {
            var settings = ShardSettings()
            settings.replication.electionsInFlightMax = window
            cluster = ShardCluster(nodes: nodes, settings: settings)
            cluster.createTopic(partitions: count, replicas: 3, at: 1)
            partitions = try #require(cluster[1].shard.metadata?.topics.first).partitions
            try settle()
            #expect(electionCount == count)
            for member in cluster.members { member.facts = [] }
        }

        var live: [Shard] { cluster.members.filter { !$0.isDown && !$0.isCutOff }.map(\.shard) }

        var ledCount: Int { partitions.count { serves($0.group) } }

        var electionCount: Int {
            cluster.members.flatMap(\.facts).count {
                if case .becameLeader(let group, _) = $0 { group > .lastReserved } else { false }
            }
        }

        func serves(_ group: GroupID) -> Bool { live.contains { $0.servingTerm(group) != nil } }

        func ledCount(on node: UInt64) -> Int {
            partitions.count { cluster[node].shard.servingTerm($0.group) != nil }
        }

        /// Returns the most replicas that one node had awake, apart from their first tick after an event.
        @discardableResult
        func run(ticks: Int, until isDone: () -> Bool) throws -> Int {
            var (peak, previous) = (0, 0)
            for _ in 0..<ticks {
                if isDone() { break }
                // A partition stays awake until its first snapshot is saved.
                for node in cluster.nodes { cluster.finishSaves(at: node.number) }
                cluster.tick()
                let awake = live.map(\.awakeGroupCount).max() ?? 0
                (peak, previous) = (max(peak, min(awake, previous)), awake)
            }
            let hasFinished = isDone()
            try #require(hasFinished)
            return peak
        }

        @discardableResult
        func settle() throws -> Int {
            try run(ticks: 2_000) {
                live.allSatisfy { $0.awakeGroupCount == 0 && $0.engine.pacer.waitingCount == 0 }
                    && ledCount == partitions.count
            }
        }

        func restartAll() throws {
            for node in cluster.nodes { try cluster.reboot(node.number) }
            try run(ticks: 100) { live.allSatisfy { $0.readiness == .current } }
        }
    }

    @Test func aFullRestartElectsOncePerGroupAfterTheControlGroup() throws {
        let fixture = try Fixture()
        try fixture.restartAll()
        #expect(fixture.ledCount <= 4 * Self.window)
        #expect(try fixture.settle() <= 10 * Self.window)
        #expect(fixture.electionCount <= 240 + Self.window)
    }

    @Test func unfinishedElectionsHoldBackTheNextOnes() throws {
        let fixture = try Fixture(partitions: 600, window: 256)
        try fixture.restartAll()
        for member in fixture.cluster.members {
            member.losesItem = {
                if case .raft(let group, _) = $0 { group > .lastReserved } else { false }
            }
        }
        let shard = fixture.cluster[1].shard
        func turns(inTicks ticks: Int) -> Int {
            let before = shard.engine.pacer.waitingCount
            fixture.cluster.tick(ticks)
            return before - shard.engine.pacer.waitingCount
        }
        try fixture.run(ticks: 10) { shard.engine.pacer.waitingCount <= 600 - 32 }
        fixture.cluster.tick(2)
        #expect(turns(inTicks: 2) == 32)
        shard.requestLeader(of: fixture.partitions[599].group)
        #expect(turns(inTicks: 2) == 0)
    }

    @Test(arguments: [1, 2] as [UInt64]) func aWatchedKeyspaceGoesAhead(on node: UInt64) throws {
        let fixture = try Fixture(partitions: 600)
        let shard = fixture.cluster[node].shard
        for name in ["a", "b", "c"] { shard.propose(.keyspaceCreated(name)) }
        fixture.cluster.tick(30)
        try fixture.settle()
        let groups = ["a", "b", "c"].compactMap { shard.metadata?.keyspace(named: $0)?.group }
        let group = try #require(groups.first { shard.leader(of: $0)?.node == NodeID(3) })
        let machine = try #require(shard.keyspace(group))
        let (stream, keyspace) = (WatchStreamID(client: 1, request: 1), machine.keyspace)
        _ = machine.watches.create(WatchCreateRequest(key: "k"), on: stream, in: keyspace)
        fixture.cluster.stop(3)
        try fixture.run(ticks: 200) { fixture.serves(group) }
        #expect(fixture.electionCount < 50)
    }

    @Test func aReadGoesAheadOnAnyReplica() throws {
        let fixture = try Fixture()
        try fixture.restartAll()
        for (index, partition) in fixture.partitions.suffix(3).enumerated() {
            let waiter = Waiter(client: 1, request: UInt64(index))
            fixture.cluster[2].shard.read(partition.group, for: waiter)
        }
        try fixture.run(ticks: 25) {
            (0..<3).allSatisfy { fixture.cluster.answer(at: 2, to: $0) == "readable" }
        }
        #expect(fixture.ledCount < 200)
    }

    @Test func aNodeWithoutAReplicaAsksForALeader() throws {
        let fixture = try Fixture(nodes: 4)
        try fixture.restartAll()
        let shard = fixture.cluster[4].shard
        let group = try #require(fixture.partitions.last { !$0.holders.contains(shard.node) }).group
        #expect(shard.seekLeader(of: group) == nil)
        fixture.cluster.settle()
        #expect(shard.leader(of: group) != nil)
    }

    @Test func aLongListDoesNotDelayASingleRequest() throws {
        let fixture = try Fixture()
        try fixture.restartAll()
        let groups = fixture.partitions.map(\.group)
        fixture.cluster[1].shard.requestLeaders(of: groups)
        fixture.cluster[1].shard.requestLeader(of: groups[239])
        fixture.cluster.settle()
        #expect(fixture.serves(groups[239]))
        #expect(!fixture.serves(groups[238]))
    }

    @Test(arguments: [false, true])
    func survivorsShareADeadNodesGroupsAndReturnThem(isRefused: Bool) throws {
        let fixture = try Fixture(partitions: 600)
        fixture.cluster.stop(3)
        for shard in fixture.live where isRefused { shard.engine.failOver(from: NodeID(3)) }
        #expect(try fixture.settle() <= 10 * Self.window)
        #expect(fixture.electionCount == 200)
        #expect((270...330).contains(fixture.ledCount(on: 1)))

        try fixture.cluster.reboot(3)
        try fixture.run(ticks: 1_000) { fixture.ledCount(on: 3) == 200 }
        try fixture.settle()
        #expect(fixture.electionCount == 400)
    }

    @Test func manyPeersShareAWindowToReconnectToOneNode() throws {
        let fixture = try Fixture(nodes: 9, partitions: 90, window: 8)
        fixture.cluster[9].isCutOff = true
        try fixture.run(ticks: 1_000) {
            fixture.ledCount == 90 && fixture.live.allSatisfy { $0.awakeGroupCount == 0 }
        }
        // The node is back, but too busy to answer.
        var contacted: Set<GroupID> = []
        for member in fixture.cluster.members {
            member.losesItem = {
                guard case .raft(let group, let message) = $0, group > .lastReserved else {
                    return false
                }
                if message.target == ReplicaID(9) { contacted.insert(group) }
                return message.source == ReplicaID(9)
            }
        }
        fixture.cluster[9].isCutOff = false
        fixture.cluster.tick(15)
        // Its groups are on two of the eight peers, which take a quarter of a window each.
        #expect(contacted.count == 2 * 2)

        for member in fixture.cluster.members { member.losesItem = nil }
        try fixture.settle()
    }

    @Test func groupsWithoutAMajoritySleepUntilItReturns() throws {
        let fixture = try Fixture(partitions: 60)
        for node: UInt64 in [2, 3] { fixture.cluster[node].isCutOff = true }
        let shard = fixture.cluster[1].shard
        try fixture.run(ticks: 80) {
            fixture.partitions.allSatisfy { shard.leader(of: $0.group) == nil }
        }
        try fixture.run(ticks: 1_000) { shard.engine.pacer.waitingCount == 60 }
        fixture.cluster.tick(100)
        #expect(shard.awakeGroupCount == 2)

        for member in fixture.cluster.members { member.isCutOff = false }
        #expect(try fixture.settle() <= 10 * Self.window)
    }

    @Test func repeatedShortSilencesDeposeFewLeaders() throws {
        let fixture = try Fixture()
        for round in 0..<10 {
            for member in fixture.cluster.members { member.isCutOff = round.isMultiple(of: 2) }
            fixture.cluster.tick(round.isMultiple(of: 2) ? 15 : 5)
        }
        try fixture.settle()
        #expect(fixture.electionCount < 80)
    }

    @Test func awakeGroupsThatLoseTheirLeaderWaitToo() throws {
        let fixture = try Fixture()
        for partition in fixture.partitions where partition.replicas.first == NodeID(3) {
            fixture.cluster.produce(1, to: partition.group, at: 3)
        }
        fixture.cluster.stop(3)
        #expect(fixture.cluster[1].shard.awakeGroupCount >= 80)
        fixture.cluster.tick(13)
        #expect(fixture.cluster[1].shard.awakeGroupCount <= 10 * Self.window)
        try fixture.settle()
    }

    @Test func othersCampaignIfThePreferredLeaderDoesNot() throws {
        let fixture = try Fixture(partitions: 60)
        try fixture.restartAll()
        for member in fixture.cluster.members {
            member.losesItem = {
                guard case .raft(let group, let message) = $0 else { return false }
                return group > .lastReserved && message.source == ReplicaID(3)
            }
        }
        try fixture.run(ticks: 1_000) { fixture.ledCount(on: 1) + fixture.ledCount(on: 2) == 60 }
    }

    @Test func aStoppingNodeTransfersAWindowAtATime() throws {
        let fixture = try Fixture()
        let shard = fixture.cluster[1].shard
        try fixture.run(ticks: shard.handoverTicks) {
            defer { #expect(shard.engine.transfers.inFlightCount <= Self.window + 2) }
            return !shard.resignForShutdown()
        }
        #expect(fixture.ledCount(on: 1) == 0)
        #expect(fixture.ledCount == 240)
    }

    @Test func leadershipReturnsAsFastAsTransfersEnd() throws {
        let fixture = try Fixture(partitions: 600)
        fixture.cluster.tick(100)
        for partition in fixture.partitions where partition.replicas.first == NodeID(1) {
            fixture.cluster[1].shard.transferLeadership(
                of: partition.group,
                to: NodeID(2),
                for: .none
            )
        }
        fixture.cluster.settle()
        try fixture.run(ticks: 80) { fixture.ledCount(on: 1) > 0 }
        #expect(fixture.ledCount(on: 1) == Self.window)
        try fixture.run(ticks: 55) { fixture.ledCount(on: 1) == 200 }
    }
}
