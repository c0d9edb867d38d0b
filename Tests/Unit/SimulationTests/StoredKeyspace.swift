import MartletEnvironment
import MartletKeyspace
import MartletModel
import MartletRaftCore
import MartletStorage
import Testing

@testable import MartletGroups
@testable import MartletSimulation

/// A keyspace that evicts every flushed value, beside a model that keeps all of them in memory.
final class StoredKeyspace {
    let group = GroupID(2_000)
    let disk: SimulatedDisk
    var replica = KeyspaceReplica()
    private(set) var thread: SnapshotThread<SimulatedDisk>
    private(set) var model = Keyspace()
    private(set) var findings: [ScrubFinding] = []

    private let settings: ValueFileSettings
    private var random: SeededGenerator
    private var log: [KeyspaceCommand] = []
    private var savedIndex = LogIndex.zero

    init(seed: UInt64 = 1, configure: (inout ValueFileSettings) -> Void = { _ in }) throws {
        var settings = ValueFileSettings()
        (settings.blockBytes, settings.fileBytes, settings.flushBytesMin) = (300, 1_200, 100)
        configure(&settings)
        self.settings = settings
        random = SeededGenerator(seed: seed, subsystem: "test")
        disk = SimulatedDisk(random: SeededGenerator(seed: seed, subsystem: "disk"))
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        thread = SnapshotThread(store, valueFiles: settings)
    }

    var listed: [UInt64] { replica.files.files.map(\.number).sorted() }
    var onDisk: [UInt64] { get throws { try thread.values.numbers(of: group) } }

    func path(of number: UInt64) -> String { thread.values.folder(of: group).path(of: number) }

    func apply(_ command: KeyspaceCommand) {
        log.append(command)
        let expected = model.apply(command, at: .zero)
        let result = replica.keyspace.apply(command, at: .zero)
        #expect(result == expected)
    }

    func useFiles() {
        apply(.useValueFiles(ValueLayout(history: HistoryID(seed: 7), inlineBytesMax: 8)))
    }

    /// With the default size, ten versions fill a file.
    func put(_ keys: some Sequence<Int>, bytes: Int = 102) {
        for key in keys {
            let value = (0..<bytes).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            apply(.put(PutRequest(key: ByteSlice("k\(key)"), value: ByteSlice(value))))
        }
    }

    func delete(_ keys: some Sequence<Int>) {
        for key in keys { apply(.deleteRange(DeleteRangeRequest(key: ByteSlice("k\(key)")))) }
    }

    func compact(keeping revisions: Int = 0) {
        apply(.compact(CompactionRequest(revision: model.revision.number - Int64(revisions))))
    }

    func change(_ count: Int) {
        for _ in 0..<count {
            let key = random.below(25)
            switch random.below(20) {
            case 0: compact(keeping: random.below(5))
            case 1..<4: delete([key])
            case 4: apply(.deleteRange(DeleteRangeRequest(key: "k1", rangeEnd: "k15")))
            case 5..<8: put([key], bytes: random.below(10))
            default: put([key], bytes: random.below(400))
            }
        }
    }

    /// Does what a shard does around a snapshot; false if that was refused.
    @discardableResult
    func save(deletesRetired: Bool = true) -> Bool {
        let metadata = SnapshotMetadata(
            index: LogIndex(UInt64(log.count)),
            term: Term(1),
            configuration: GroupConfiguration(voters: [ReplicaID(1), ReplicaID(2)])
        )
        let completions = thread.run([.save(group, metadata, .keyspace(replica))])
        for case .corruptionFound(let finding) in completions { findings.append(finding) }
        guard case .snapshotSaved(_, _, _, _, let files) = completions[0] else {
            if case .failed(let reason) = completions[0] { #expect(disk.isOff, "\(reason)") }
            return false
        }
        let retired = replica.files.files.filter { !files.files.contains($0) }.map(\.number)
        (replica, savedIndex) = (KeyspaceReplica(replica.keyspace, files: files), metadata.index)
        for id in replica.keyspace.histories.compactMap(\.valueLayout?.history) {
            let end = files.flushedEnd(of: id)
            _ = replica.keyspace.evictOldest(of: id, before: end, byteCount: .max, stepsMax: .max)
        }
        if deletesRetired { _ = thread.run(.deleteValueFiles(group, retired)) }
        return true
    }

    /// Loses power, loads the newest snapshot and replays the log; returns the damage it found.
    @discardableResult
    func restart(hasPeers: Bool = false) throws -> [StorageError] {
        disk.losePower()
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        thread = SnapshotThread(store, valueFiles: settings)
        let found = try Recovery.snapshots(of: [], in: store, hasPeers: hasPeers)
        try thread.settle(found, markers: [(group, savedIndex)], hasPeers: hasPeers)
        let index = found.loaded.first?.metadata.index ?? .zero
        #expect(index >= savedIndex || !found.damages.isEmpty)
        replica = KeyspaceReplica()
        if case .keyspace(let loaded)? = found.loaded.first?.source { replica = loaded }
        for command in log[Int(index.number)...] { _ = replica.keyspace.apply(command, at: .zero) }
        return found.damages
    }

    /// Compares every version with the model's, and returns the model's values that cannot be read.
    func unreadable() throws -> [ChangePosition: ByteSlice] {
        let reader = ValueReader(on: disk, in: "groups")
        var lost: [ChangePosition: ByteSlice] = [:]
        try #require(replica.keyspace.histories.count == model.histories.count)
        for (keyspace, model) in zip(replica.keyspace.histories, model.histories) {
            let expected = try model.snapshotRecords(from: ChangePosition(), limit: .max).records
            let versions = keyspace.indexRecords(from: ChangePosition(), limit: .max).records
            try #require(versions.count == expected.count)
            for (version, expected) in zip(versions, expected) {
                var record = version.record
                if let digest = version.digest, let id = keyspace.valueLayout?.history {
                    let handle = ValueHandle(history: id, position: record.position, digest: digest)
                    let value = try? reader.value(of: handle, in: replica.files, group: group)
                    if value == nil { lost[record.position] = expected.value }
                    record.value = value ?? expected.value
                }
                try #require(record == expected)
            }
        }
        return lost
    }

    func verify(sourceLocation: SourceLocation = #_sourceLocation) throws {
        #expect(try unreadable().isEmpty, sourceLocation: sourceLocation)
        #expect(disk.openFileCount == 0, sourceLocation: sourceLocation)
    }
}
