import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletStorage

/// Flushed records that a leader keeps in memory, and every event that ends that.
@Suite struct RecordCacheTests {
    private let cluster: ShardCluster
    private let group = GroupID(1024)
    private var shard: Shard { cluster[1].shard }
    private var resources: NodeResources { shard.partitions.resources }

    /// The cache has room for three flushes of 20 batches, and holds those up to offset 60.
    init() throws {
        var settings = ShardSettings()
        (settings.recordMemoryBytes, settings.recordCacheBytes) = (20_000, 40_000)
        cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.createTopic(replicas: 3, at: 1)
        for node: UInt64 in 1...3 { cluster.finishSaves(at: node) }
        for _ in 0..<3 { try flush() }
    }

    private func flush() throws {
        cluster.produce(20, to: group, at: 1)
        cluster.tick(3)
        for node: UInt64 in 1...3 { try finishSaves(at: node) }
    }

    private func finishSaves(at node: UInt64) throws {
        func segments(of replica: PartitionReplica) throws -> SegmentManifest {
            var manifest = try SegmentManifest(upTo: replica.partition.highWatermark.number)
            manifest.compaction = replica.partition.compaction
            return manifest
        }
        let shard = cluster[node].shard
        for job in exchange(&cluster[node].snapshotJobs, with: []) {
            switch job {
            case .flush(group, let mark, let replica):
                shard.completed(.recordsFlushed(group, mark, try segments(of: replica)))
            case .save(group, let mark, .partition(let replica)):
                let segments = try segments(of: replica)
                shard.completed(.snapshotSaved(group, mark, byteCount: 100, segments: segments))
            default: break
            }
        }
        cluster.settle()
    }

    private func apply(_ kind: CommandKind, _ body: ByteSlice) {
        shard.propose(kind, body: body, to: group, for: .none)
        cluster.tick(2)
    }

    /// Checks that exactly these offsets are read from memory, and that the cache is charged for them.
    private func expectCached(_ offsets: Range<Int64>) throws {
        let partition = try #require(shard.partition(group))
        let start = Offset(offsets.lowerBound)
        let read = try partition.read(from: start, bytesMax: .max, isolation: .readUncommitted)
        #expect(read.batches.map(\.baseOffset.number) == Array(offsets))
        #expect(throws: PartitionReadError.self) {
            try partition.read(from: start + -1, bytesMax: 1, isolation: .readUncommitted)
        }
        #expect(resources.cachedRecordBytes == read.byteCount)
        #expect(resources.pools.caches.usedBytes == read.byteCount)
    }

    @Test func onlyTheLeaderCachesAndProducersDoNotWaitForIt() throws {
        try expectCached(0..<60)
        #expect(resources.recordBytes < 10_000 && !shard.isRecordMemoryShort)
        #expect(cluster[2].shard.partitions.resources.cachedRecordBytes == 0)
        #expect(cluster[2].shard.recordBytes < 10_000)
    }

    @Test func theOldestFlushIsEvictedFirst() throws {
        try flush()
        try expectCached(20..<80)
    }

    @Test func anIdleNodeReturnsTheMemory() throws {
        cluster.tick(PartitionLimits.recordCacheTicks - 10)
        try expectCached(0..<60)
        cluster.tick(10)
        try expectCached(60..<60)
    }

    @Test func otherCachesDisplaceAllOfIt() throws {
        let pool = resources.pools.caches
        pool.setLimit(100_000)
        for (others, start) in [(50_000, Int64(20)), (100_000, 60)] {
            pool.add(others)
            cluster.tick()
            pool.add(-others)
            try expectCached(start..<60)
        }
    }

    @Test func deletedRecordsLeaveIt() throws {
        apply(.changePartition, PartitionCommand.deleteRecords(before: Offset(40)).encoded)
        try expectCached(40..<60)
    }

    @Test func compactedRecordsLeaveItWithTheirSegments() throws {
        let command = PartitionCommand.compact(before: Offset(30), tombstoneMilliseconds: 1_000)
        apply(.changePartition, command.encoded)
        try expectCached(0..<60)
        try finishSaves(at: 1)
        try expectCached(30..<60)
    }

    @Test func recordsThatAreOnlyInTheObjectStoreLeaveIt() throws {
        var segment = RemoteSegment(id: .init(generation: 0, nonce: 1), baseOffset: .zero)
        (segment.endOffset, segment.byteCount) = (Offset(30), 900)
        let upload = RemoteLogCommand.append(segment, from: .zero, tombstonesEnd: .zero)
        apply(.changeRemoteLog, upload.encoded)
        apply(.changeRemoteLog, RemoteLogCommand.trimLocal(before: Offset(30)).encoded)
        try expectCached(30..<60)
    }

    @Test func aDeletedTopicLeavesIt() throws {
        shard.propose(.topicDropped("orders"))
        cluster.tick(30)
        #expect(shard.partition(group) == nil)
        #expect(resources.cachedRecordBytes == 0 && resources.pools.caches.usedBytes == 0)
        cluster.tick(PartitionLimits.recordCacheTicks)
        #expect(resources.cachedRecordBytes == 0)
    }

    @Test func aFormerLeaderFreesItAtItsNextFlush() throws {
        shard.transferLeadership(of: group, to: NodeID(2), for: .none)
        cluster.tick(10)
        try #require(cluster[2].shard.status(group)?.isLeader == true)
        try expectCached(0..<60)
        cluster.produce(20, to: group, at: 2)
        cluster.tick(3)
        try finishSaves(at: 1)
        try expectCached(80..<80)
    }

    /// Those records are in no segment, although their offsets were cached.
    @Test func theRecordsOfAnInstalledSnapshotAreNotEvicted() throws {
        let (machine, replica) = try #require(shard.partitions.table[group])
        var restored = Partition()
        let first = try machine.partition.read(from: .zero, bytesMax: 1, isolation: .readCommitted)
        _ = restored.append(first.batches[0].received, epoch: LeaderEpoch(1), at: restored.time)
        #expect(machine.restore(from: PartitionReplica(restored), in: replica))
        resources.pools.caches.setLimit(0)
        cluster.tick(PartitionLimits.recordCacheTicks)
        #expect(resources.cachedRecordBytes == 0)
        #expect(machine.partition.byteCount == first.byteCount)
    }

    /// Snapshots, erasure passes and transfers work on this copy.
    @Test func savesDoNotSeeIt() throws {
        let machine = try #require(shard.partitions.table[group]?.machine)
        #expect((machine.snapshot() as? PartitionReplica)?.partition.byteCount == 0)
        try expectCached(0..<60)
    }
}
