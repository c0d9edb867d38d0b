import MartletEnvironment
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletSimulation

/// A partition's snapshots and segments, while the power fails at each step of what is done to them.
@Suite struct PartitionStorageTests {
    /// More changes than any of the jobs below makes.
    private static let steps = 0..<48

    @Test(arguments: steps)
    func aSaveThatBreaksOffLeavesTheOldOrTheNew(step: Int) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(40)
        try story.expectSaved()
        try story.append(35)
        story.deleteRecords(before: 22)
        story.disk.changesUntilPowerFails = step
        let isSaved = story.save()
        try story.restart(losingPower: step % 3 > 0)
        #expect(!isSaved || story.isNewest)
        try story.expectWhole()
        // And it goes on.
        try story.replay()
        try story.append(20)
        try story.expectSaved()
        try story.expectWhole()
        #expect(try story.unknownFiles() == [])
    }

    /// A second attempt would replace the segment files that the durable snapshot lists.
    @Test func aFailedCleanUpBehindASnapshotStopsTheNode() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(40)
        story.disk.faults.readFaultPermille = 1_000
        let result = story.thread.run(.save(story.group, story.mark, .partition(story.replica)))
        guard case .failed = result else { throw Unexpected() }
        story.disk.faults.readFaultPermille = 0
        let ranQueuedJob = story.flush()
        #expect(!ranQueuedJob)
        try story.restart(losingPower: true)
        #expect(story.isNewest)
        try story.expectWhole()
    }

    /// After a refusal the node goes on, and may replace or delete the segments that the snapshot lists.
    @Test(arguments: steps, [false, true])
    func aStartNeverLoadsARefusedSnapshot(step: Int, isFirst: Bool) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(5)
        if !isFirst { try story.expectSaved() }
        try story.append(5)
        story.disk.changesUntilPowerFails = step
        let result = story.thread.run(.save(story.group, story.mark, .partition(story.replica)))
        try story.restart(losingPower: false)
        if case .snapshotNotSaved = result { #expect(!story.isNewest) }
        try story.expectWhole()
    }

    @Test(arguments: steps)
    func aStartKnowsNothingOfFlushesWithoutASnapshot(step: Int) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(10)
        try story.expectSaved()
        try story.append(30)
        try story.expectFlushed()
        try story.append(35)
        story.disk.changesUntilPowerFails = step
        _ = story.flush()
        try story.restart(losingPower: step % 3 > 0)
        #expect(story.replica.partition.highWatermark == Offset(10))
        #expect(try story.unknownFiles() == [])
        try story.replay()
        try story.expectSaved()
    }

    /// Memory has let go of those records, and readers go by the segments.
    @Test(arguments: 1..<8)
    func aLeadersSnapshotThatBreaksOffLeavesWhatWasFlushed(pieces: Int) throws {
        var leader = try PartitionStory(seed: 1)
        var follower = leader.emptyCopy(seed: 2)
        try leader.append(10)
        follower.adopt(leader)
        try follower.expectSaved()
        try leader.append(30)
        try follower.append(30)
        try follower.expectFlushed()
        try leader.append(70)
        try leader.expectSaved()
        var left = pieces
        #expect(throws: Unexpected.self) {
            try follower.receive(from: leader) {
                left -= 1
                if left == 0 { throw Unexpected() }
            }
        }
        try follower.expectWhole()
        try follower.expectSaved()
    }

    @Test(arguments: steps)
    func aCompactionThatBreaksOffLeavesTheOldOrTheNew(step: Int) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(60)
        try story.expectSaved()
        try story.compact(before: 45)
        // The snapshot has the same name as the one before.
        story.disk.changesUntilPowerFails = step
        let isSaved = story.save()
        try story.restart(losingPower: step % 3 > 0)
        #expect(!isSaved || story.replica.segments.compaction.end == Offset(45))
        try story.expectWhole()
        try story.replay()
        try story.append(20)
        try story.compact(before: 70)
        try story.expectSaved()
        #expect(story.replica.segments.compaction.end == Offset(70))
        #expect(try story.unknownFiles() == [])
    }

    @Test func aFollowersSegmentsAreCachedOnlyWhileTheyAreRead() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(60)
        try story.expectSaved()
        let shard = Shard(
            node: NodeID(1),
            peers: [],
            boots: 1,
            settings: .init(),
            recovered: [],
            seed: 1
        )
        func open(_ group: UInt64, voters: [UInt64]) -> Replica {
            let configuration = GroupConfiguration(voters: voters.map { ReplicaID($0) })
            let stored = StoredReplica(RestoredReplica(bootstrap: configuration))
            let machine = shard.partitions.makeMachine(story.replica)
            return shard.engine.open(GroupID(group), machine: machine, from: stored)
        }
        func isCached(_ replica: Replica) -> Bool? {
            let machine = replica.machine as? any BulkStateMachine
            _ = machine?.prepareSave(
                at: replica.raft.snapshot,
                isSnapshotRequired: true,
                in: replica
            )
            return (machine?.snapshot() as? PartitionReplica)?.isWorthCaching
        }
        let (leader, follower) = (open(2000, voters: [1]), open(2001, voters: [1, 2]))
        var effects = ShardEffects()
        shard.advance(to: Instant(1))
        shard.turn(into: &effects)
        shard.completed(.appended(upTo: 1))
        #expect(isCached(leader) == true)
        #expect(isCached(follower) == false)
        shard.read(.latest(from: .zero), of: follower.id, for: .none)
        #expect(isCached(follower) == true)
        #expect(isCached(follower) == false)
        try story.compact(before: 45)
        try story.expectSaved()
        #expect(isCached(open(2002, voters: [1, 2])) == true)
    }

    @Test(arguments: steps)
    func whatWasBeingDroppedGoesWithTheNextStart(step: Int) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(60)
        try story.expectSaved()
        story.disk.changesUntilPowerFails = step
        _ = story.thread.run(.drop(story.group))
        story.disk.losePower()
        let found = try story.loaded()
        #expect(found.damages.isEmpty)
        if let snapshot = found.loaded.first {
            // Nothing had happened yet.
            guard case .partition(let replica) = snapshot.source else { throw Unexpected() }
            try story.expectWhole(replica)
        } else {
            #expect(story.disk.files.isEmpty)
        }
    }

    /// The partition may move to this disk again, and nothing from before may be taken for its own.
    @Test(arguments: UInt64(0)..<16)
    func nothingOfWhatWasDroppedComesBackWithThePower(seed: UInt64) throws {
        var story = try PartitionStory(seed: seed)
        try story.append(60)
        try story.expectSaved()
        _ = story.thread.run(.drop(story.group))
        story.disk.losePower()
        #expect(story.disk.files.isEmpty)
    }

    @Test(arguments: steps)
    func aSnapshotOfALeaderComesWholeOrNotAtAll(step: Int) throws {
        var leader = try PartitionStory(seed: UInt64(step))
        var follower = leader.emptyCopy(seed: UInt64(step) + 100)
        try leader.append(30)
        if step % 2 == 0 {
            follower.adopt(leader)
            try follower.expectSaved()
        }
        try leader.append(70)
        if step % 4 < 2 { try leader.compact(before: 60) }
        try leader.expectSaved()
        follower.disk.changesUntilPowerFails = step * 3
        let isReceived = try follower.receive(from: leader)
        try follower.restart(losingPower: step % 3 > 0)
        follower.adopt(leader, replica: follower.replica)
        try follower.expectWhole()
        #expect(!isReceived || follower.replica.partition.highWatermark == Offset(100))
        follower.disk.changesUntilPowerFails = nil
        #expect(try follower.receive(from: leader))
        #expect(follower.replica.partition.highWatermark == Offset(100))
        try follower.expectWhole()
        #expect(try follower.unknownFiles() == [])
    }

    /// Such a follower took all segments for a part of the snapshot, and asked for more for ever.
    @Test(arguments: 64..<128) func aBundleWhoseHeadIsGarbledIsRefused(bit: Int) throws {
        var leader = try PartitionStory(seed: 1)
        var follower = leader.emptyCopy(seed: 2)
        try leader.append(100)
        try leader.expectSaved()
        #expect(try !follower.receive(from: leader, flippingBit: bit))
        #expect(try follower.receive(from: leader))
    }

    @Test func aSegmentThatHasLostItsEndIsNotSent() throws {
        var leader = try PartitionStory(seed: 1)
        try leader.append(100)
        try leader.expectSaved()
        let job = { SnapshotJob.read(leader.group, leader.mark, offset: $0, target: ReplicaID(2)) }
        guard case .snapshotRead(_, _, _, let total, _, _) = leader.thread.run(job(0)) else {
            throw Unexpected()
        }
        for file in leader.disk.files where file.path.hasSuffix(".log") {
            try leader.disk.truncate(leader.disk.open(file.path, .readWrite), to: file.size - 1)
        }
        guard case .snapshotUnreadable = leader.thread.run(job(total - 1)) else {
            throw Unexpected()
        }
    }

    @Test func whoLagsIsSentOnlyWhatItLacks() throws {
        var leader = try PartitionStory(seed: 1)
        var follower = leader.emptyCopy(seed: 2)
        try leader.append(300)
        follower.adopt(leader)
        try follower.expectSaved()
        try leader.append(10)
        try leader.expectSaved()
        #expect(try follower.receive(from: leader))
        #expect(follower.receivedBytes < 10_000)
        #expect(leader.replica.segments.byteCount > 30_000)
    }

    /// A large partition takes long to send; meanwhile its leader must write down what comes.
    @Test func aLeaderMaySaveWhileItsSegmentsAreSent() throws {
        var leader = try PartitionStory(seed: 1)
        var follower = leader.emptyCopy(seed: 2)
        try leader.append(100)
        try leader.expectSaved()
        var chunks = 0
        let isReceived = try follower.receive(from: leader) {
            chunks += 1
            guard chunks % 10 == 0 else { return }
            try leader.append(5)
            try leader.expectSaved()
        }
        #expect(isReceived)
        #expect(chunks > 20)
        #expect(follower.replica.partition.highWatermark == Offset(100))
        follower.adopt(leader, replica: follower.replica)
        try follower.expectWhole()
    }

    /// One error that passes is no reason to repair a segment.
    @Test func whatCannotBeReadOnceIsReadAgain() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(60)
        try story.expectSaved()
        story.disk.faults.readFaultPermille = 1_000
        guard case .snapshot = story.scrub(files: []).finding else { throw Unexpected() }
        #expect(story.scrub().finding == nil)
        story.disk.faults.readFaultPermille = 0
        let whole = story.scrub()
        #expect(whole.finding == nil && whole.isPassDone && whole.byteCount > 0)
        story.disk.faults.readFaultPermille = 1_000
        _ = story.scrub(files: [])
        for _ in 0..<3 { #expect(story.scrub().finding == nil) }
        guard case .segment(story.group, _, .failed) = story.scrub().finding else {
            throw Unexpected()
        }
    }

    /// Sixteen files a step: sixty snapshots, then those again for what they name.
    @Test func theScrubberTakesItsTimeWithManySmallPartitions() throws {
        let story = try PartitionStory(seed: 1)
        for number: UInt64 in 100..<160 {
            _ = story.thread.run(.save(GroupID(number), story.mark, .partition(story.replica)))
        }
        // A thread that has written none of them, as after a start.
        let store = try SnapshotStore(on: story.disk, in: "groups", settings: JournalSettings())
        let thread = SnapshotThread(store)
        var reports: [ScrubReport] = []
        while reports.last?.isPassDone != true, reports.count < 100 {
            let job = SnapshotJob.scrub(byteCount: 1 << 20, files: reports.isEmpty ? [] : nil)
            guard case .scrubbed(let report) = thread.run(job) else { throw Unexpected() }
            reports.append(report)
        }
        #expect(reports.map(\.fileCount) == [16, 16, 16, 16, 16, 16, 16, 8])
        #expect(reports.allSatisfy { $0.finding == nil })
    }

    /// Else a replica would be given up for want of room for another.
    @Test func damageThatACompactionMeetsIsToldWithoutTheScrubber() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(60)
        try story.expectSaved()
        let path = try #require(story.disk.files.first { $0.path.hasSuffix(".log") }?.path)
        story.disk.file(at: path)?.rot(at: 100, bit: 0)
        try story.compact(before: 45)
        let job = SnapshotJob.save(story.group, story.mark, .partition(story.replica))
        let completions = story.thread.run([job])
        guard case .snapshotNotSaved = completions.first,
            case .corruptionFound(.segment(story.group, .zero, .damaged(path, _, _))) = completions
                .last
        else { throw Unexpected() }
    }

    /// The journal says that a newer snapshot existed, which may have listed them.
    @Test func segmentsOfALostSnapshotAreNotDeleted() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(10)
        try story.expectSaved()
        try story.append(50)
        try story.expectFlushed()
        let files = story.disk.files.map(\.path)
        try story.thread.settle(
            story.loaded(),
            markers: [(story.group, story.mark.index)],
            hasPeers: true
        )
        #expect(story.disk.files.map(\.path) == files)
    }

    @Test(arguments: steps)
    func aRepairThatBreaksOffLeavesTheOldOrTheNew(step: Int) throws {
        var story = try PartitionStory(seed: UInt64(step))
        try story.append(60)
        try story.expectSaved()
        story.rewriteFirstSegment()
        story.disk.changesUntilPowerFails = step
        let isSaved = story.save()
        try story.restart(losingPower: step % 3 > 0)
        #expect(!isSaved || story.replica.segments.segments.first?.edition == 1)
        try story.expectWhole()
        #expect(try story.unknownFiles() == [])
    }

    @Test func aFullDiskIsNoDamage() throws {
        var story = try PartitionStory(seed: 1)
        try story.append(60)
        try story.expectSaved()
        for file in story.disk.files where file.path.hasSuffix(".index") {
            try story.disk.delete(file.path)
        }
        story.disk.faults.capacity = 0
        #expect(story.scrub(files: []).finding == nil)
    }

    @Test func aPartitionWithLittleInItHasNoSegments() throws {
        var story = try PartitionStory(seed: 1, segments: SegmentSettings())
        try story.append(10)
        try story.expectSaved()
        #expect(story.replica.segments.isEmpty)
        #expect(story.disk.files.count == 1)
        try story.restart(losingPower: true)
        try story.expectWhole()
    }

    @Test(arguments: [0, 3, 8])
    func onlySoManyPartitionsKeepTheirFileOpen(filesOpenMax: Int) throws {
        var settings = PartitionStory.small
        settings.filesOpenMax = filesOpenMax
        var story = try PartitionStory(seed: 1)
        let storage = PartitionStorage(on: story.disk, in: "groups", settings: settings)
        let groups = (1...5).map { GroupID($0) }
        for _ in 0..<3 {
            try story.append(2)
            try storage.write(groups.map { ($0, story.replica) })
            try storage.sync(groups)
            #expect(story.disk.openFileCount == min(filesOpenMax, groups.count))
        }
        for group in groups {
            #expect(storage.manifest(of: group)?.endOffset == Offset(6))
            try storage.close(group)
        }
        #expect(story.disk.openFileCount == 0)
    }

    private struct Unexpected: Error {}
}
