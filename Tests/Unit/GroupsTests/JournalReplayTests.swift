import Foundation
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import MartletSystemEnvironment
import Testing

@testable import MartletGroups

/// A restart with three partitions whose snapshots are at index 1 and whose logs end at index 101.
@Suite final class JournalReplayTests {
    private let root = FileManager.default.temporaryDirectory.path + "/replay-\(UUID())"
    private let partitions = (1024..<1027).map { GroupID($0) }
    private let voters = GroupConfiguration(voters: [ReplicaID(1)])
    private static let recordBytes = 30_000
    private var shownRecords: Int64 = 0

    init() throws {
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func store(_ disk: SystemDisk) throws -> SnapshotStore<SystemDisk> {
        try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
    }

    /// Entry `index` appends one record of 1,000 bytes, unless `edit` changes it.
    private func write(
        committed: UInt64 = 99,
        snapshotTerm: UInt64 = 1,
        isDamaged: Bool = false,
        edit: (inout JournalEntry) -> Void = { _ in }
    ) throws {
        let disk = SystemDisk(root: root)
        let mark = SnapshotMetadata(
            index: LogIndex(1),
            term: Term(snapshotTerm),
            configuration: voters
        )
        let thread = SnapshotThread(try store(disk))
        _ = thread.run(partitions.map { .save($0, mark, .partition(PartitionReplica())) })
        let journal = try Journal.open(on: disk, in: "j", settings: JournalSettings()).journal
        var batch = JournalBatch()
        for index: UInt64 in 1...101 {
            var records = BatchBuilder()
            let value = [UInt8](repeating: UInt8(index), count: 1_000)
            records.add(key: nil, value: ByteSlice(value), timestamp: 1)
            let header = CommandHeader(
                kind: .append,
                origin: NodeID(1),
                sequence: index,
                time: .zero
            )
            let payload = records.batch.withUnsafeBytes(header.payload)
            for group in partitions {
                var entry = JournalEntry(
                    group: group,
                    index: LogIndex(index),
                    term: Term(1),
                    kind: Entry.Kind.command.rawValue,
                    payload: payload
                )
                edit(&entry)
                batch.entries.append(entry)
            }
        }
        let state = JournalState(term: Term(2), votedFor: 0, commitIndex: LogIndex(committed))
        batch.states = partitions.map { JournalGroupState(group: $0, state: state) }
        batch.damageStatuses = partitions.map { DamageStatus(group: $0, isIntact: !isDamaged) }
        try journal.append(batch)
        try journal.sync()
    }

    private func restart(
        recordBytes: Int = recordBytes,
        floor: SystemDisk.SpaceFloor? = nil
    ) throws -> [RecoveredReplica] {
        let disk = SystemDisk(root: root, floor: floor)
        let index = try Journal.scan(on: disk, in: "j", settings: JournalSettings()).index
        let store = try store(disk)
        var found = try Recovery.snapshots(of: [], in: store, hasPeers: false)
        let groups = try SnapshotThread(store)
            .replay(index, over: &found, recordBytes: recordBytes, hasPeers: true) { _, _, state in
                self.shownRecords += state.highWatermark.number - state.memoryStartOffset.number
            }
        let seeds = partitions.map {
            GroupSeed(id: $0, source: .partition(PartitionReplica()), configuration: voters)
        }
        return try Recovery.replicas(of: seeds, journal: groups, snapshots: found.loaded)
    }

    @Test func aLongBacklogGoesToSegmentsAndSnapshots() throws {
        try write()
        let replicas = try restart()
        let held = replicas.flatMap(\.restored.entries).filter { $0.index.number <= 99 }
        #expect(held.reduce(0) { $0 + $1.payload.count } <= Self.recordBytes)
        for replica in replicas {
            let saved = replica.restored.snapshot.index.number
            #expect(replica.restored.entries.map(\.index.number) == Array(saved + 1...101))
            guard case .partition(let state) = replica.source else { throw CancellationError() }
            #expect(state.partition.byteCount == 0)
            #expect(state.partition.highWatermark == Offset(Int64(saved) - 1))
            #expect(state.segments.endOffset == state.partition.highWatermark)
        }
        let again = try restart(recordBytes: .max)
        #expect(again.map(\.restored.snapshot) == replicas.map(\.restored.snapshot))
        #expect(again.map(\.restored.entries) == replicas.map(\.restored.entries))
    }

    @Test func everyRecordIsShownBeforeItLeavesMemory() throws {
        try write(committed: 11)
        _ = try restart(recordBytes: 0)
        #expect(shownRecords == 30)
    }

    @Test func aBacklogThatFitsIsLeftToTheShard() throws {
        try write()
        #expect(try restart(recordBytes: 1 << 20).map(\.restored.entries.count) == [100, 100, 100])
    }

    @Test func uncommittedEntriesAreNotApplied() throws {
        try write(committed: 40)
        #expect(try restart(recordBytes: 0).allSatisfy { $0.restored.snapshot.index.number == 40 })
    }

    @Test func aConfigurationReachesTheSnapshotAndAnUnknownCommandEndsTheReplay() throws {
        let grown = GroupConfiguration(voters: [ReplicaID(1), ReplicaID(2)])
        try write { entry in
            if entry.index.number == 5 {
                (entry.kind, entry.payload) = (Entry.Kind.configuration.rawValue, grown.encoded)
            }
            if entry.index.number == 10 { entry.payload = ByteSlice([0x7f]) }
        }
        let mark = SnapshotMetadata(index: LogIndex(9), term: Term(1), configuration: grown)
        #expect(try restart(recordBytes: 0).map(\.restored.snapshot) == [mark, mark, mark])
    }

    @Test func aLogThatTheSnapshotReplacedIsNotApplied() throws {
        try write(snapshotTerm: 2)
        for replica in try restart() {
            #expect(replica.restored.snapshot.index.number == 1 && replica.restored.entries.isEmpty)
        }
    }

    @Test func aDamagedGroupIsLeftForRepair() throws {
        try write(isDamaged: true)
        #expect(try restart().allSatisfy { $0.isDamaged && $0.restored.entries.count == 100 })
    }

    @Test func aFullDiskDoesNotPreventTheStart() throws {
        try write()
        let replicas = try restart(floor: .init(byteCount: 1 << 60, fileSuffix: ".log"))
        #expect(replicas.map(\.restored.entries.count) == [100, 100, 100])
        #expect(try restart().allSatisfy { $0.restored.entries.count < 100 })
    }
}
