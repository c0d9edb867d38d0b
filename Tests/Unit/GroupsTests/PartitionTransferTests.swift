import MartletController
import MartletEnvironment
import MartletModel
import MartletPeerWire
import MartletRaftCore
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletStorage

/// A partition that is sent to a follower that lacks it, while producers go on.
@Suite struct PartitionTransferTests {
    private let cluster: ShardCluster
    private let partition = GroupID(1024)

    init() {
        var settings = ShardSettings()
        settings.snapshotEntries = 10
        settings.recordMemoryBytes = 4_000
        cluster = ShardCluster(nodes: 3, settings: settings)
        cluster.createTopic(replicas: 3, at: 1)
        for node: UInt64 in 1...3 { cluster.finishSaves(at: node) }
    }

    private func produce(_ count: Int) { cluster.produce(count, to: partition, at: 1) }

    /// The marks of the snapshots that a node has begun since it was last asked.
    private func takeSaves(at node: UInt64 = 1) -> [SnapshotMetadata] {
        let jobs = cluster[node].snapshotJobs
        cluster[node].snapshotJobs = []
        return jobs.compactMap {
            if case .save(partition, let mark, _) = $0 { mark } else { nil }
        }
    }

    /// All that a node has is in segments then; the mark of its last snapshot.
    private func finishSaves(upTo end: Int64, at node: UInt64 = 1) throws -> SnapshotMetadata {
        var last: SnapshotMetadata?
        while let mark = takeSaves(at: node).last {
            cluster[node].shard.completed(
                .snapshotSaved(
                    partition,
                    mark,
                    byteCount: 100,
                    segments: try SegmentManifest(upTo: end)
                )
            )
            cluster.tick(2)
            last = mark
        }
        return try #require(last)
    }

    /// Node 1 finds its only segment gone, and returns whether it then inspects that segment.
    private func failToRead(as request: UInt64) throws -> Bool {
        let segments = try SegmentManifest(upTo: 20)
        let read = RecordRead(
            group: partition,
            query: .latest(from: .zero),
            waiter: .ofStreams(1, request: request),
            segments: segments
        )
        let error = StorageError.damaged(path: "0.log", offset: 0, reason: "the file is gone")
        cluster[1].shard.completed(
            RecordReadOutcome(read: read, found: .failure(error), suspect: segments.segments[0])
        )
        cluster.settle()
        return cluster[1].snapshotJobs.contains { if case .examine = $0 { true } else { false } }
    }

    @Test func aLeaderWhoseRecordsAreDamagedKeepsLeading() throws {
        produce(20)
        for node: UInt64 in [1, 2] { _ = try finishSaves(upTo: 20, at: node) }
        #expect(try failToRead(as: 100))
        cluster[3].isCutOff = true
        produce(1)
        cluster.tick(5)
        let shard = cluster[1].shard
        #expect(shard.servingTerm(partition) != nil)
        #expect(shard.partition(partition)?.highWatermark == Offset(21))
    }

    /// A reader finds a file deleted before the shard hears of the snapshot that no longer names it.
    @Test func whatIsGoneWhileASnapshotArrivesIsNoDamage() throws {
        produce(20)
        let mark = try finishSaves(upTo: 20)
        let shard = cluster[1].shard
        let replica = try #require(shard.engine.replicas[partition])
        replica.snapshots.incoming = IncomingSnapshot(
            metadata: mark,
            leader: ReplicaID(2),
            term: mark.term,
            received: 0,
            lastProgress: shard.engine.context.tick,
            isWriting: true
        )
        #expect(try !failToRead(as: 100))
        replica.snapshots.incoming = nil
        #expect(try failToRead(as: 101))
    }

    /// Its leader goes on with the other one, and would fill its memory without end.
    @Test func aFollowerWhoseSegmentsAreSlowTakesNoMoreUntilTheyAreWritten() throws {
        func end(at node: UInt64) -> Offset? {
            cluster[node].shard.partition(partition)?.highWatermark
        }
        produce(10)
        cluster.tick(2)
        let slow = cluster[3].shard
        let used = slow.recordBytes
        #expect(used > 4_000)
        for node in [1, 2] as [UInt64] { _ = try finishSaves(upTo: 10, at: node) }
        produce(3)
        cluster.tick(100)
        #expect([1, 2, 3].map(end) == [Offset(13), Offset(13), Offset(10)])
        #expect(slow.recordBytes == used)
        #expect(slow.counters.appendsDeclined > 0)
        // It follows all the while, and keyspaces do not wait for records.
        #expect(slow.status(partition)?.leader == NodeID(1))
        cluster.put("a", "b", at: 3, as: 1)
        cluster.tick(2)
        #expect(cluster.value(of: "a", at: 3) == "b")
        _ = try finishSaves(upTo: 10, at: 3)
        cluster.tick(10)
        #expect(end(at: 3) == Offset(13))
    }

    /// Else they would hold its memory and its journal's files for as long as the segments take.
    @Test func aFollowerFlushesItsOwnRecordsBeforeItTakesTheLeaders() throws {
        produce(2)
        cluster.tick(2)
        #expect(takeSaves(at: 3) == [])
        let shard = cluster[3].shard
        let group = try #require(shard.engine.replicas[partition])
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
        shard.engine.snapshotInstaller.receive(chunk, from: NodeID(1), in: group)
        cluster.settle()
        let jobs = cluster[3].snapshotJobs
        guard jobs.count == 2, case .save(partition, let own, _) = jobs[0], case .receive = jobs[1]
        else {
            Issue.record("\(jobs)")
            return
        }
        #expect(own.index == group.raft.lastIndex)
    }

    /// Else memory would fill for as long as it takes to send a large partition.
    @Test func itsLeaderGoesOnWritingToSegmentsMeanwhile() throws {
        #expect(cluster[1].shard.status(partition)?.isLeader == true)
        cluster[3].isCutOff = true
        cluster.tick(100)
        produce(20)
        let mark = try finishSaves(upTo: 20)
        _ = try finishSaves(upTo: 20, at: 2)
        cluster[3].isCutOff = false
        cluster.tick(60)
        let isSent = cluster[1].snapshotJobs.contains {
            if case .read(partition, mark, 0, _) = $0 { true } else { false }
        }
        #expect(isSent)
        _ = takeSaves()
        cluster[1].shard.completed(
            .snapshotRead(
                partition,
                mark,
                offset: 0,
                totalBytes: 1_016,
                bytes: ByteSlice([UInt8](repeating: 0, count: 116)),
                target: ReplicaID(3)
            )
        )
        cluster.settle()
        produce(20)
        #expect(takeSaves() == [], "the snapshot's file is still needed")
        cluster[3].shard.completed(.snapshotChunkReceived(partition, mark, received: 116))
        cluster.settle()
        produce(1)
        #expect(takeSaves().count == 1)
    }
}
