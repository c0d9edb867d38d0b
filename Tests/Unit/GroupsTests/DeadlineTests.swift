import MartletGroups
import MartletKeyspace
import MartletModel
import Testing

/// Keyspaces sleep until their next deadline; a second has 20 ticks.
@Suite struct DeadlineTests {
    private let cluster = ShardCluster(nodes: 3)

    /// Grants a lease of a minute, lets half of it pass, and returns the leader.
    private func sleepOnLease() -> UInt64 {
        let leader = cluster.electLeader()
        cluster.tick(40)
        cluster.grant(7, ttl: 60, at: leader, as: 1)
        cluster.settle()
        cluster.tick(600)
        #expect(cluster.members.allSatisfy { $0.shard.awakeGroupCount == 0 })
        return leader
    }

    private func ticksUntilExpiry(at node: UInt64) -> Int {
        (1...2_000).first { _ in
            cluster.tick()
            return cluster[node].shard.keyspace(.defaultKeyspace)?.keyspace.leaseCount == 0
        } ?? .max
    }

    @Test func aSleepingLeaseLogsNothingAndExpiresOnTime() {
        let leader = sleepOnLease()
        let batch = cluster[leader].batch
        cluster.tick(590)
        #expect(cluster[leader].batch == batch)
        #expect(cluster[leader].sleepReports.dropFirst().allSatisfy { $0.records.isEmpty })
        #expect((10...11).contains(ticksUntilExpiry(at: leader)))
        let reportCount = cluster[leader].sleepReports.count
        cluster.tick(200)
        #expect(cluster[leader].sleepReports.count == reportCount)
    }

    @Test func aNewLeaderCountsTheSleep() {
        cluster[sleepOnLease()].isCutOff = true
        #expect((595...620).contains(ticksUntilExpiry(at: cluster.electLeader())))
    }

    @Test func aRestartOfAllNodesKeepsTheSleepAndAddsTheOutage() throws {
        _ = sleepOnLease()
        for node: UInt64 in 1...3 { cluster.stop(node) }
        cluster.tick(2_000)
        for node: UInt64 in 1...3 { try cluster.reboot(node) }
        #expect((600...700).contains(ticksUntilExpiry(at: cluster.electLeader())))
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func votersMakeUpForALostSleepFile(of loser: UInt64) throws {
        _ = sleepOnLease()
        cluster[loser].sleepReports = []
        for node: UInt64 in 1...3 { try cluster.reboot(node) }
        #expect((600...700).contains(ticksUntilExpiry(at: cluster.electLeader())))
    }

    @Test func aVotersSleepIsIgnoredOnALeaderAndAfterACommand() throws {
        let leader = sleepOnLease()
        var record = try #require(cluster[leader].sleepReports.first?.records.first)
        record.time = record.time + 100_000
        cluster[leader].shard.read(.defaultKeyspace, for: .none)
        cluster.settle()
        cluster[leader].shard.engine.sleep.adopt(record)
        cluster.put("k", "v", at: leader, as: 2)
        cluster.settle()
        for member in cluster.members {
            member.shard.engine.sleep.adopt(record)
            #expect(member.shard.groupTime(.defaultKeyspace) < record.time)
        }
    }

    @Test(arguments: [false, true]) func timeWithoutALeaderDoesNotCount(isPaused: Bool) {
        _ = sleepOnLease()
        for member in cluster.members {
            member.isCutOff = true
            member.isDown = isPaused && member.shard.status(.defaultKeyspace)?.isLeader == false
        }
        cluster.tick(1_000)
        for member in cluster.members { (member.isCutOff, member.isDown) = (false, false) }
        #expect((560...620).contains(ticksUntilExpiry(at: cluster.electLeader())))
    }

    @Test func aVoterThatMissedTheSleepCannotLead() {
        let leader = cluster.electLeader()
        cluster.tick(40)
        cluster.grant(7, ttl: 60, at: leader, as: 1)
        cluster.settle()
        let away = cluster.follower(of: leader)
        cluster[away].isCutOff = true
        cluster.tick(600)
        #expect(cluster[leader].shard.awakeGroupCount == 0)
        let ends = [away, leader].map { cluster[$0].shard.status(.defaultKeyspace)?.lastIndex }
        #expect(ends[0] != ends[1])
        (cluster[away].isCutOff, cluster[leader].isCutOff) = (false, true)
        #expect((595...620).contains(ticksUntilExpiry(at: cluster.electLeader())))
    }

    @Test func aLeaseGrantedAtTheElectionGetsItsWholeTTL() {
        let old = sleepOnLease()
        cluster[old].isCutOff = true
        let others = [1, 2, 3].filter { $0 != old }
        // The commands wait for a leader, which stamps its own before it has applied an entry.
        for node in others { cluster[node].isCutOff = true }
        cluster.tick(40)
        for node in others {
            cluster.grant(Int64(node), ttl: 10, at: node, as: 2)
            cluster[node].isCutOff = false
        }
        let leader = cluster.electLeader()
        cluster.tick(195)
        #expect(cluster[leader].shard.keyspace(.defaultKeyspace)?.keyspace.leaseCount == 3)
    }

    @Test func aLaterCommandVoidsTheSavedSleep() throws {
        let old = sleepOnLease()
        let (reports, others) = (cluster[old].sleepReports, [1, 2, 3].filter { $0 != old })
        // Its successor has lost the file, and so is half a minute behind.
        cluster[old].isCutOff = true
        for node in others {
            cluster[node].sleepReports = []
            try cluster.reboot(node)
        }
        let successor = cluster.electLeader()
        cluster[old].isCutOff = false
        cluster.grant(8, ttl: 20, at: successor, as: 2)
        cluster.tick(20)
        cluster[old].sleepReports = reports
        try cluster.reboot(old)
        cluster.tick(20)
        #expect(
            cluster[old].shard.groupTime(.defaultKeyspace)
                <= cluster[successor].shard.groupTime(.defaultKeyspace)
        )
    }

    @Test func aFailedSaveIsReportedOnceAndFollowedByACompleteReport() {
        let member = cluster[cluster.follower(of: sleepOnLease())]
        member.isDiskFull = true
        cluster.tick(120)
        member.isDiskFull = false
        cluster.tick(40)
        #expect(member.facts.count { if case .leaseTimeNotSaved = $0 { true } else { false } } == 1)
        #expect(member.sleepReports.map(\.records.count) == [1])
    }

    @Test func aLeaderLogsTheTimeWhileItCannotSaveItsSleep() {
        let member = cluster[sleepOnLease()]
        member.shard.completed(.sleepSaved(failure: "failed"))
        member.shard.completed(.sleepSaved(failure: "failed"))
        let before = member.shard.keyspace(.defaultKeyspace)?.keyspace.time ?? .zero
        cluster.tick(5)
        #expect(member.shard.keyspace(.defaultKeyspace)?.keyspace.time ?? .zero > before + 25_000)
        cluster.tick(300)
        #expect(member.shard.awakeGroupCount == 0)
    }

    @Test(arguments: [HistoryRetention.period(nanoseconds: 10_000_000_000), .revisions(2)])
    func autoCompactionLeavesNoDeadlineBehind(retention: HistoryRetention) throws {
        var settings = ShardSettings()
        settings.historyRetention = retention
        let cluster = ShardCluster(nodes: 3, settings: settings)
        let leader = cluster.electLeader()
        for request: UInt64 in 1...5 { cluster.put("k", "v", at: leader, as: request) }
        cluster.tick(260)
        for member in cluster.members {
            let replica = try #require(member.shard.engine.replicas[.defaultKeyspace])
            let machine = try #require(member.shard.keyspace(.defaultKeyspace))
            #expect(machine.keyspace.compactRevision >= Revision(4))
            #expect(!replica.isAwake && machine.nextDeadline(in: replica) == nil)
        }
    }
}
