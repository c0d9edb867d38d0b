import Foundation
import MartletController
import MartletEnvironment
import MartletKeyspace
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import MartletSystemEnvironment
import Testing

@testable import MartletGroups

/// The storage threads on a real disk.
@Suite final class StorageThreadTests {
    private let folder = FileManager.default.temporaryDirectory.appending(
        path: "groups-\(UUID().uuidString)"
    )
    private let group = GroupID.defaultKeyspace

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func mark(_ index: UInt64) -> SnapshotMetadata {
        SnapshotMetadata(
            index: LogIndex(index),
            term: Term(1),
            configuration: GroupConfiguration(voters: [ReplicaID(1)])
        )
    }

    private func store(_ name: String) throws -> SnapshotStore<SystemDisk> {
        try SnapshotStore(
            on: SystemDisk(root: folder.path),
            in: name,
            settings: JournalSettings()
        )
    }

    private func loaded(_ name: String) throws -> [LoadedSnapshot] {
        let seed = GroupSeed(
            id: group,
            source: .keyspace(KeyspaceReplica()),
            configuration: mark(1).configuration
        )
        return try Recovery.snapshots(of: [seed], in: store(name), hasPeers: true).loaded
    }

    /// With files of eight entries.
    private func journalThread() throws -> JournalThread<SystemDisk> {
        var settings = JournalSettings()
        settings.fileBytes = 64 << 10
        let disk = SystemDisk(root: folder.path)
        return JournalThread(try Journal.open(on: disk, in: "journal", settings: settings).0)
    }

    @Test func aGroupThatWritesLittleIsNamedWhenItKeepsTheJournal() throws {
        let thread = try journalThread()
        thread.append(1...1, of: .control)
        thread.append(1...400, of: group)
        let pinned = try #require(thread.run(.release(group, upTo: LogIndex(400)))?.pinning)
        #expect(pinned.groups == [.control])
        #expect(pinned.bytes > 400 * 8_000)
        #expect(thread.run(.release(.control, upTo: LogIndex(1))) == nil)
    }

    @Test func idleGroupsAreNamedAgainOnceTheJournalHasGrown() throws {
        let thread = try journalThread()
        let idle = (100..<120).map { GroupID($0) }
        for one in idle { thread.append(1...1, of: one) }
        thread.append(1...60, of: group)
        #expect(thread.run(.release(group, upTo: LogIndex(59)))?.pinning?.groups == idle)
        #expect(thread.run(.release(group, upTo: LogIndex(60))) == nil)
        thread.append(61...80, of: group)
        #expect(thread.run(.release(group, upTo: LogIndex(80)))?.pinning?.groups == idle)
    }

    @Test func aLongJournalNamesWhoKeepsItThoughNobodyTookASnapshot() throws {
        let thread = try journalThread()
        thread.append(1...40, of: group)
        #expect(thread.rest() == nil)
        thread.append(41...200, of: group)
        #expect(thread.rest()?.pinning?.groups == [group])
        #expect(thread.rest() == nil)
    }

    @Test func fewPartitionsWithManyRecordsAreSavedTogether() throws {
        var builder = BatchBuilder()
        let value = [UInt8](repeating: 1, count: ShardLimits.recordBytesSavedTogether / 32)
        builder.add(key: nil, value: ByteSlice(value), timestamp: 0)
        var partition = Partition()
        _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
        let source = SnapshotSource.partition(PartitionReplica(partition))
        let jobs = (100..<170).map { SnapshotJob.save(GroupID($0), mark(1), source) }
        #expect(SnapshotJob.parted(jobs).map(\.count) == [32, 32, 6])
    }

    @Test func aSnapshotOfManyLargeValuesIsSavedInChunksThatFitInMemory() throws {
        var keyspace = Keyspace()
        let value = ByteSlice([UInt8](repeating: 7, count: 1_200_000))
        for number in 0..<60 {
            let put = PutRequest(key: ByteSlice("k\(number)"), value: value)
            _ = keyspace.apply(.put(put), at: .zero)
        }
        let thread = SnapshotThread(try store("groups"))
        guard
            case .snapshotSaved = thread.run(
                .save(group, mark(60), .keyspace(KeyspaceReplica(keyspace)))
            )
        else {
            Issue.record("not saved")
            return
        }
        let source = try #require(try loaded("groups").first?.source)
        guard case .keyspace(let restored) = source else {
            Issue.record("no keyspace")
            return
        }
        #expect(restored.keyspace.keyCount == 60)
    }

    @Test(arguments: [20, 4_096 + 20])
    func anOnlyReplicaStartsWithACorruptByteInItsSnapshot(position: Int) throws {
        let thread = SnapshotThread(try store("groups"))
        _ = thread.run(.save(group, mark(5), .partition(PartitionReplica())))
        let file = folder.appending(path: try #require(try store("groups").latest(of: group)).path)
        var bytes = try Data(contentsOf: file)
        try #require(position < bytes.count)
        bytes[position] ^= 1
        try bytes.write(to: file)
        let found = try Recovery.snapshots(of: [], in: store("groups"), hasPeers: false)
        #expect(found.loaded.map(\.metadata) == [mark(5)])
    }

    @Test func leasesBeyondOneChunkGoIntoFurtherOnes() throws {
        let count = Int64(ShardLimits.snapshotLeasesPerChunk) + 10
        var keyspace = Keyspace()
        for id in 1...count {
            _ = keyspace.apply(.leaseGrant(LeaseGrantRequest(ttl: 60, id: id)), at: .zero)
        }
        let thread = SnapshotThread(try store("groups"))
        guard
            case .snapshotSaved = thread.run(
                .save(group, mark(60), .keyspace(KeyspaceReplica(keyspace)))
            )
        else {
            Issue.record("not saved")
            return
        }
        let source = try #require(try loaded("groups").first?.source)
        guard case .keyspace(let restored) = source else {
            Issue.record("no keyspace")
            return
        }
        #expect(restored.keyspace.leaseRecords == keyspace.leaseRecords)
        #expect(restored.keyspace.leaseRecords.count == Int(count))
    }

    @Test func partitionsThatAreSavedTogetherHaveEachItsOwnRecords() throws {
        var jobs: [SnapshotJob] = []
        for number in 0..<20 as Range<UInt64> {
            var partition = Partition()
            for index in 0...number {
                var builder = BatchBuilder()
                let value = ByteSlice("\(number)" + String(repeating: "-", count: 9_000))
                builder.add(key: nil, value: value, timestamp: Int64(index))
                _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
            }
            let source = SnapshotSource.partition(PartitionReplica(partition))
            jobs.append(.save(GroupID(100 + number), mark(number + 1), source))
        }
        #expect(SnapshotJob.parted([.drop(GroupID(9))] + jobs).map(\.count) == [1, 20])
        let thread = SnapshotThread(try store("groups"))
        let completions = thread.run(jobs)
        #expect(completions.count == jobs.count)
        let reader = LocalRecordReader(on: SystemDisk(root: folder.path), in: "groups")
        for (number, completion) in completions.enumerated() {
            guard case .snapshotSaved(let group, _, _, let segments, _) = completion else {
                Issue.record("not saved: \(completion)")
                continue
            }
            #expect(group == GroupID(100 + UInt64(number)))
            let query = BatchQuery(from: .zero, bytesMax: 1 << 20, before: Offset(99))
            let outcome = reader.run(
                RecordRead(group: group, query: .batches(query), waiter: .none, segments: segments)
            )
            guard case .batches(let read, let offsets) = try outcome.found.get() else {
                Issue.record("nothing of group \(group)")
                continue
            }
            #expect(offsets == .zero..<Offset(Int64(number) + 1))
            #expect(read.text.contains("\(number)---"))
            #expect(try store("groups").latest(of: group)?.index == LogIndex(UInt64(number) + 1))
        }
        let drops = (0..<20 as Range<UInt64>).map { SnapshotJob.drop(GroupID(100 + $0)) }
        #expect(SnapshotJob.parted(drops + jobs).map(\.count) == [20, 20])
        #expect(thread.run(drops).count == drops.count)
        #expect(try store("groups").groups() == [])
    }

    @Test(arguments: [(100, true, 1), (100, false, 0), (20_000, false, 2)])
    func aReadBesideDamageKeepsItsLimit(bytesMax: Int, mayExceed: Bool, batchCount: Int) throws {
        var partition = Partition()
        for _ in 0..<5 {
            var builder = BatchBuilder()
            let value = ByteSlice(String(repeating: "-", count: 9_000))
            builder.add(key: nil, value: value, timestamp: 0)
            _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
        }
        let job = SnapshotJob.save(GroupID(100), mark(5), .partition(PartitionReplica(partition)))
        let completion = SnapshotThread(try store("groups")).run(job)
        guard case .snapshotSaved(let group, _, _, let segments, _) = completion else {
            Issue.record("not saved: \(completion)")
            return
        }
        let segment = try #require(segments.segments.first)
        let file = folder.appending(path: SegmentFiles(in: "groups", of: group).path(of: segment))
        var bytes = try Data(contentsOf: file)
        bytes[40_000] ^= 1
        try bytes.write(to: file)
        let query = BatchQuery(
            from: .zero,
            bytesMax: bytesMax,
            before: Offset(5),
            mayExceed: mayExceed
        )
        let read = RecordRead(
            group: group,
            query: .batches(query),
            waiter: .none,
            segments: segments
        )
        let outcome = LocalRecordReader(on: SystemDisk(root: folder.path), in: "groups").run(read)
        #expect(try outcome.found.get().fetchedBytes / 9_000 == batchCount)
        #expect(outcome.suspect != nil)
    }

    @Test func segmentsThatNeverGotASnapshotAreDroppedToo() throws {
        let disk = SystemDisk(root: folder.path)
        try disk.makeDirectory("groups/100/segments")
        disk.close(try disk.open("groups/100/segments/0000000000000000.log", .create))
        _ = SnapshotThread(try store("groups")).run(.drop(GroupID(100)))
        #expect(try disk.list("groups") == [])
    }

    /// What it had is not named by anything any more, and has no other's name if it was compacted.
    @Test func whatAReplicaHadBeforeItBeganAnewGoesWithItsNextSnapshot() throws {
        var builder = BatchBuilder()
        let value = ByteSlice(String(repeating: "-", count: 9_000))
        builder.add(key: nil, value: value, timestamp: 1)
        var partition = Partition()
        _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
        let source = SnapshotSource.partition(PartitionReplica(partition))
        var thread = SnapshotThread(try store("groups"))
        _ = thread.run([.save(group, mark(1), source)])
        let disk = SystemDisk(root: folder.path)
        let segments = "groups/\(group)/segments"
        let own = try disk.list(segments)
        #expect(!own.isEmpty)
        disk.close(try disk.open("\(segments)/0000000000000000-1.log", .create))
        thread = SnapshotThread(try store("groups"))
        _ = thread.run([.save(group, mark(2), source)])
        #expect(try disk.list(segments) == own)
    }

    @Test func aSnapshotThatThisNodeCannotReadIsRefusedAndDoesNotKeepItFromStarting() throws {
        let newer = try store("newer")
        let writer = newer.begin(
            group: group,
            index: LogIndex(9),
            term: Term(1),
            metadata: .empty
        )
        try writer.append(ByteSlice([99, 1, 2, 3]))
        try writer.finish()
        let latest = try #require(try newer.latest(of: group))
        let bytes = try newer.read(latest, at: 0, count: latest.byteCount)
        let thread = SnapshotThread(try store("groups"))
        let job = SnapshotJob.receive(
            group,
            mark(9),
            offset: 0,
            totalBytes: UInt64(bytes.count),
            bytes: bytes
        )
        guard case .snapshotChunkRefused(_, _, let reason) = thread.run(job) else {
            Issue.record("it was taken")
            return
        }
        #expect(reason.contains("kind 99"))
        #expect(try loaded("groups").isEmpty)
    }
}

extension JournalThread {
    fileprivate func append(_ indexes: ClosedRange<UInt64>, of group: GroupID) {
        let payload = ByteSlice([UInt8](repeating: 1, count: 8_000))
        for index in indexes {
            var batch = JournalBatch()
            batch.entries = [
                JournalEntry(
                    group: group,
                    index: LogIndex(index),
                    term: Term(1),
                    kind: 1,
                    payload: payload
                )
            ]
            guard case .appended? = run(.append(batch)) else {
                Issue.record("not appended")
                return
            }
        }
    }
}

extension StorageCompletion {
    fileprivate var pinning: (groups: [GroupID], bytes: Int)? {
        if case .pinned(let groups, let bytes) = self { (groups, bytes) } else { nil }
    }
}
