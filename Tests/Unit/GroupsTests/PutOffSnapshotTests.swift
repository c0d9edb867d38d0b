import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletStorage

/// Flushes without snapshots, and what makes a partition take the one that it owes.
@Suite struct PutOffSnapshotTests {
    private let cluster: ShardCluster
    private let partition = GroupID(1024)
    private static let memoryBytes = 40_000

    /// Records that take more than half of the memory.
    private static let flushRecords = 40

    private enum Kind { case flush, snapshot }

    init() {
        var settings = ShardSettings()
        settings.recordMemoryBytes = Self.memoryBytes
        cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.createTopic(replicas: 3, at: 1)
        for node: UInt64 in 1...3 {
            cluster.finishSaves(at: node)
            cluster[node].released = []
        }
    }

    private func group(at node: UInt64) throws -> Replica {
        try #require(cluster[node].shard.engine.replicas[partition])
    }

    private func fillMemory() {
        cluster.produce(Self.flushRecords, to: partition, at: 1)
        cluster.tick(3)
    }

    /// What a node has begun for the partition is done, with all of its records in one segment.
    @discardableResult
    private func finish(at node: UInt64 = 1) throws -> [Kind] {
        let jobs = cluster[node].snapshotJobs
        cluster[node].snapshotJobs = []
        defer { cluster.settle() }
        let shard = cluster[node].shard
        return try jobs.compactMap { job in
            switch job {
            case .flush(partition, let mark, let replica):
                let segments = try SegmentManifest(upTo: replica.partition.highWatermark.number)
                shard.completed(.recordsFlushed(partition, mark, segments))
                return .flush
            case .save(partition, let mark, .partition(let replica)):
                let segments = try SegmentManifest(upTo: replica.partition.highWatermark.number)
                shard.completed(.snapshotSaved(partition, mark, byteCount: 100, segments: segments))
                return .snapshot
            default: return nil
            }
        }
    }

    private func flushEverywhere() throws {
        fillMemory()
        for node: UInt64 in 1...3 { try #require(try finish(at: node) == [.flush]) }
    }

    @Test func aFlushFreesMemoryAndNotTheJournal() throws {
        fillMemory()
        #expect(cluster[1].shard.recordBytes > Self.memoryBytes / 2)
        #expect(try finish() == [.flush])
        #expect(cluster[1].shard.recordBytes < Self.memoryBytes / 2)
        cluster.tick(3)
        #expect(cluster[1].released == [])
    }

    @Test func anOldSnapshotIsReplacedWithTheNextFlush() throws {
        var kinds: [Kind] = []
        for _ in 0..<5 {
            fillMemory()
            kinds += try finish()
            for node: UInt64 in 2...3 { try finish(at: node) }
        }
        #expect(kinds == [.flush, .flush, .flush, .snapshot, .flush])
        #expect(cluster[1].released == [partition])
    }

    @Test func itIsTakenOnceTheLoadHasEnded() throws {
        try flushEverywhere()
        cluster.tick(PartitionLimits.ticksUntilOwedSnapshots / 2)
        #expect(try finish() == [])
        cluster.tick(PartitionLimits.ticksUntilOwedSnapshots)
        #expect(try finish() == [.snapshot])
        #expect(cluster[1].released == [partition])
    }

    @Test func theJournalMayBeLongerMeanwhileButNotAtWill() throws {
        try flushEverywhere()
        cluster[1].shard.completed(.pinned([partition], bytes: 3 * Self.memoryBytes))
        cluster.settle()
        #expect(try finish() == [])
        cluster[1].shard.completed(.pinned([partition], bytes: 6 * Self.memoryBytes))
        cluster.settle()
        #expect(try finish() == [.snapshot])
    }

    @Test func aFailureIsFollowedByASnapshot() throws {
        fillMemory()
        guard case .flush(_, let mark, _)? = cluster[1].snapshotJobs.popLast() else {
            throw Unexpected()
        }
        cluster[1].shard.completed(.snapshotNotSaved(partition, mark, "no space"))
        cluster.tick(30)
        #expect(try finish() == [.snapshot])
    }

    @Test func aSegmentGoesOnlyWithASnapshot() throws {
        try flushEverywhere()
        let command = PartitionCommand.deleteRecords(before: Offset(Int64(Self.flushRecords)))
        cluster[1].shard.propose(.changePartition, body: command.encoded, to: partition, for: .none)
        cluster.settle()
        fillMemory()
        #expect(try finish() == [.snapshot])
    }

    @Test func aFollowerThatLacksTheRecordsIsSentASnapshotThatHasThem() throws {
        cluster[3].isCutOff = true
        cluster.tick(100)
        fillMemory()
        try #require(try finish() == [.flush])
        cluster[3].isCutOff = false
        cluster.tick(60)
        let jobs = cluster[1].snapshotJobs
        guard jobs.count == 2, case .save(partition, let saved, _) = jobs[0],
            case .read(partition, let read, _, _) = jobs[1]
        else {
            Issue.record("\(jobs)")
            return
        }
        #expect(read == saved)
        #expect(saved.index == (try group(at: 1).raft.lastIndex))
    }

    @Test(arguments: [false, true])
    func aLeadersSnapshotComesBehindTheOneThatIsOwed(isStillFlushing: Bool) throws {
        fillMemory()
        if !isStillFlushing { try #require(try finish(at: 3) == [.flush]) }
        let group = try group(at: 3)
        var mark = group.raft.snapshot
        mark.index = group.raft.lastIndex + 100
        let chunk = SnapshotChunk(
            metadata: mark,
            term: group.raft.term,
            leader: ReplicaID(1),
            offset: 0,
            totalBytes: 1_000,
            bytes: "first"
        )
        cluster[3].shard.engine.snapshotInstaller.receive(chunk, from: NodeID(1), in: group)
        cluster.settle()
        #expect((group.snapshots.incoming == nil) == isStillFlushing)
        if isStillFlushing { #expect(try finish(at: 3) == [.flush]) }
        #expect(try finish(at: 3) == [.snapshot])
    }

    private struct Unexpected: Error {}
}
