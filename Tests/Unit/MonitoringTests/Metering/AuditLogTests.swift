import Foundation
import MartletController
import MartletGroups
import MartletModel
import MartletNodeRuntime
import MartletStorage
import MartletSystemEnvironment
import Synchronization
import Testing

@testable import MartletMonitoring

@Suite struct AuditLogTests {
    @Test func nothingIsWrittenUntilAuthenticationHasBeenRequired() throws {
        let cluster = try MeteringCluster()
        cluster.record("before", on: 0)
        cluster.pass(ticks: 40)
        #expect(cluster.image?.topics.count == 0)
        try cluster.secure()
        #expect(cluster.image?.topics.map { $0.partitions.map(\.replicas.count) } == [[3], [3]])
        cluster.change(.authenticationSet(isRequired: false, admins: []))
        cluster.record("after", on: 1)
        cluster.pass(ticks: 10)
        #expect(try cluster.verifiedEvents().map(\.resource) == ["after"])
    }

    @Test(arguments: [1, 3]) func nodesWithoutAReplicaWriteToo(shardCount: Int) throws {
        let cluster = try MeteringCluster(size: 4, shardCount: shardCount)
        try cluster.secure()
        for node in 0..<4 { cluster.record("topic \(node)", on: node) }
        cluster.pass(ticks: 10)
        let replica = try #require((0..<4).first { !cluster.values(of: .audit, on: $0).isEmpty })
        let events = try cluster.verifiedEvents(on: replica)
        #expect(events.map(\.node).sorted() == ["n1", "n2", "n3", "n4"])
        #expect(events.map(\.sequence) == [0, 1, 2, 3])
    }

    /// Leaders are cut off in the middle of their work, while frames are lost and repeated.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func eachEventIsWrittenOnceAcrossLeaderChanges(seed: UInt64) throws {
        let cluster = try MeteringCluster(shardCount: 2)
        try cluster.secure()
        var state = seed
        func next(below bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        var count = 0
        var leaders: Set<NodeID> = []
        for _ in 0..<5 {
            let leader = cluster.nodes.compactMap { cluster.leader(of: .audit, on: $0) }.first
            if let leader { leaders.insert(leader) }
            var framesLeft = 20 + next(below: 40)
            cluster.copies = { source, target in
                framesLeft -= 1
                let isCutOff = framesLeft < 0 && (source == leader || target == leader)
                return isCutOff ? 0 : [0, 1, 1, 1, 1, 1, 1, 2][next(below: 8)]
            }
            for _ in 0..<70 {
                cluster.record("\(count)", on: count % 3)
                count += 1
                cluster.pass(ticks: 1)
            }
            cluster.copies = { _, _ in 1 }
            cluster.pass(ticks: next(below: 20))
        }
        try cluster.wait { cluster.values(of: .audit).count >= count }
        cluster.pass(ticks: 40)
        let written = try cluster.verifiedEvents().compactMap { Int($0.resource ?? "") }
        #expect(leaders.count > 1)
        #expect(written.sorted() == Array(0..<count))
        for node in 0..<3 {
            let own = written.filter { $0 % 3 == node }
            #expect(own == own.sorted())
        }
    }

    @Test func theChainContinuesFromATailOnDisk() throws {
        let root = FileManager.default.temporaryDirectory.appending(path: "audit-\(UUID())")
        try FileManager.default.createDirectory(at: root, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: root) }
        let disk = SystemDisk(root: root.path)
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        let (snapshots, reader) = (SnapshotThread(store), LocalRecordReader(on: disk, in: "groups"))
        var settings = ShardSettings()
        settings.recordMemoryBytes = 16 << 10
        let cluster = try MeteringCluster(size: 1, settings: settings)
        var readCount = 0
        cluster.nodes[0].storage[0].runSnapshotJob = { snapshots.run($0) }
        cluster.nodes[0].storage[0].runRecordRead = {
            readCount += 1
            return reader.run($0)
        }
        try cluster.secure()
        for round in 0..<4 {
            for number in 0..<100 { cluster.record("\(round) \(number)", on: 0) }
            cluster.pass(ticks: 20)
        }
        #expect(readCount > 0)
        #expect(try cluster.verifiedEvents().count == 400)
    }

    @Test func aFloodOfDenialsIsCountedAndHidesNoChange() throws {
        let cluster = try MeteringCluster()
        try cluster.secure()
        let floodCount = 2 * AuditQueue.eventsMax
        for _ in 0..<floodCount { cluster.record("denied", on: 1, .denied) }
        cluster.record("change", on: 1)
        cluster.pass(ticks: 10)
        let events = try cluster.verifiedEvents()
        let kept = MeteringLimits.auditRejectionsPerMinute
        #expect(events.count { $0.resource == "change" } == 1)
        #expect(events.count { $0.outcome == "denied" } == kept)
        #expect(events.compactMap(\.droppedEvents) == [floodCount - kept])
        #expect(events.compactMap(\.droppedChanges) == [0])
    }

    @Test func aFloodOfChangesThrottlesOnlyItsCallerUntilItIsWritten() throws {
        let cluster = try MeteringCluster(size: 1)
        try cluster.secure()
        cluster.pass(ticks: 10)
        let queue = cluster.nodes[0].runtime.audit
        let callers = [Identity(user: "alice"), Identity(user: "bob")]
        for _ in 0..<AuditQueue.throttlingThreshold { cluster.record("flood", on: 0) }
        queue.record(.sample("change", by: callers[1]))
        #expect(callers.map { queue.throttles($0) } == [true, false])
        cluster.pass(ticks: 10)
        #expect(!queue.throttles(callers[0]))
    }

    @Test func aFullBacklogKeepsAnotherCallersChange() {
        let queue = AuditQueue()
        var backlog = AuditBacklog(node: "n1", queue: queue)
        for _ in 0...MeteringLimits.auditChangesMax {
            backlog.add(.sample("flood"), tenant: "default")
        }
        backlog.add(.sample("change", by: Identity(user: "bob")), tenant: "default")
        #expect(backlog.droppedCount == 1)
        for isDraining in [false, true] {
            queue.setDraining(isDraining)
            #expect(queue.isOutrun(by: Identity(user: "alice")) == isDraining)
        }
    }

    @Test func aStalledLogRejectsChangesBeforeItWouldDropThem() {
        let queue = AuditQueue()
        func fill(_ tenant: UInt32, isAdmin: Bool = false) -> Int {
            let caller = Identity(tenant: TenantID(tenant), user: "u")
            var count = 0
            while count < MeteringLimits.auditChangesMax, !queue.throttles(caller, isAdmin: isAdmin)
            {
                queue.hold(100, for: caller)
                count += 100
            }
            return count
        }
        queue.setDivided(true)
        var counts = [fill(1), fill(2)]
        queue.setDivided(false)
        counts += [fill(1), fill(0, isAdmin: true)]
        #expect(counts == [10_000, 5_000, 5_000, 2_500])
    }

    @Test func eachTenantHasItsOwnAllowanceOfDenials() {
        var backlog = AuditBacklog(node: "n1", queue: AuditQueue())
        for _ in 0...MeteringLimits.auditRejectionsPerMinute {
            backlog.add(.sample("flood", .denied, by: .anonymous), tenant: "default")
        }
        #expect(backlog.droppedCount == 1)
        backlog.add(.sample("user", .denied), tenant: "default")
        backlog.add(
            .sample("later", .denied, by: .anonymous, at: 1_700_000_060_000),
            tenant: "default"
        )
        backlog.add(.sample("change"), tenant: "default")
        #expect(backlog.droppedCount == 1)
        let taken = backlog.take(limit: 3, at: .zero, wallTime: 0, isFinal: false)
        #expect(taken.map(\.resource) == ["flood", "change", nil])
    }

    @Test func hostileTextIsBoundedAndStaysPrintable() throws {
        let cluster = try MeteringCluster()
        try cluster.secure()
        let hostile = "\",\"hash\":\"\u{1b}[2J\u{7f}\u{202e}😀\n"
        let long = String(repeating: "\u{1}", count: 100_000)
        for node in 0..<3 {
            cluster.record(hostile, on: node)
            cluster.nodes[node].runtime.audit.record(.sample(long, by: Identity(user: long)))
        }
        cluster.pass(ticks: 10)
        let events = try cluster.verifiedEvents()
        #expect(events.count == 6 && events.count { $0.resource == hostile } == 3)
        #expect(cluster.values(of: .audit).flatMap(\.array).allSatisfy { $0 >= 0x20 && $0 < 0x7f })
    }

    @Test func aGracefulShutdownWritesWhatIsPending() throws {
        let cluster = try MeteringCluster(shardCount: 2)
        try cluster.secure()
        let pipeline = cluster.context(of: 1, shard: 1).pipeline
        pipeline.charge(Identity(user: "alice"), requests: 1)
        try cluster.wait { cluster.usage().map(\.traffic.requests) == [1] }
        let isStopped = Atomic(false)
        cluster.nodes[1].runtime.beginShutdown(transfersLeadership: true) {
            isStopped.store(true, ordering: .relaxed)
        }
        pipeline.charge(Identity(user: "alice"), requests: 1)
        cluster.record("last", on: 1)
        try cluster.wait { isStopped.load(ordering: .relaxed) }
        cluster.copies = { source, _ in source == NodeID(2) ? 0 : 1 }
        cluster.pass(ticks: 10)
        #expect(try cluster.verifiedEvents().map(\.resource) == ["last"])
        #expect(cluster.usage().map(\.traffic.requests) == [2])
    }
}
