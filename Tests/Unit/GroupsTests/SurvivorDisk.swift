import Foundation
import MartletEnvironment
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletSystemEnvironment

@testable import MartletGroups

/// The storage of one of five founders, in a temporary folder.
final class SurvivorDisk: SurvivorStorage {
    let node: NodeID

    /// Later jobs fail, as after a crash.
    var jobsLeft = Int.max

    private let root = FileManager.default.temporaryDirectory.path + "/forced-\(UUID())"
    private let founders = GroupConfiguration(voters: (1...5).map { ReplicaID($0) })
    private var lastIndexes: [GroupID: LogIndex] = [:]
    private var threads:
        (journal: JournalThread<SystemDisk>, snapshots: SnapshotThread<SystemDisk>)?

    init(_ number: UInt64) { node = NodeID(number) }

    convenience init(_ number: UInt64, copying other: SurvivorDisk) throws {
        self.init(number)
        try FileManager.default.copyItem(atPath: other.root, toPath: root)
        lastIndexes = other.lastIndexes
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    func journal() throws -> (journal: Journal<SystemDisk>, recovered: [RecoveredGroup]) {
        threads = nil
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        var settings = JournalSettings()
        settings.fileBytes = 1 << 20
        return try Journal.open(on: SystemDisk(root: root), in: "journal", settings: settings)
    }

    func write(_ batch: JournalBatch) throws {
        let journal = try journal().journal
        try journal.append(batch)
        try journal.sync()
    }

    func log(_ kind: CommandKind, _ body: ByteSlice, in group: GroupID, term: UInt64 = 2) throws {
        let header = CommandHeader(kind: kind, origin: NodeID(2), sequence: 1, time: .zero)
        try append(.command, body.withUnsafeBytes(header.payload), to: group, term: term)
    }

    func logSoleVoter(of group: GroupID) throws {
        try append(.configuration, GroupConfiguration(alone: node).encoded, to: group, term: 2)
    }

    private func append(
        _ kind: Entry.Kind,
        _ payload: ByteSlice,
        to group: GroupID,
        term: UInt64
    ) throws {
        let index = lastIndexes[group, default: .zero].next
        lastIndexes[group] = index
        var batch = JournalBatch()
        let state = JournalState(term: Term(term), votedFor: 2, commitIndex: .zero)
        batch.states = [JournalGroupState(group: group, state: state)]
        batch.entries = [
            JournalEntry(
                group: group,
                index: index,
                term: Term(term),
                kind: kind.rawValue,
                payload: payload
            )
        ]
        try write(batch)
    }

    /// Covers the group's log by a snapshot.
    func snapshot(_ group: GroupID, as source: SnapshotSource) async throws {
        let log = try replica(group)
        let mark = SnapshotMetadata(
            index: log.lastIndex,
            term: log.lastTerm,
            configuration: founders
        )
        _ = await run(.save(group, mark, source), on: .home)
    }

    /// Reads the disk as a start does, after which jobs can run.
    func open() throws -> Survivor {
        let (journal, groups) = try journal()
        let store = try snapshotStore()
        let seeds = GroupSeed.ofNewCluster(founders)
        let found = try Recovery.snapshots(of: seeds, in: store, hasPeers: true)
        threads = (JournalThread(journal), SnapshotThread(store))
        return Survivor(
            node,
            name: "n\(node.number)",
            incarnation: .unknown,
            seeded: try Recovery.replicas(of: seeds, journal: groups, snapshots: found.loaded),
            held: [HeldReplicas(besides: seeds, journal: groups, snapshots: found)],
            map: .single
        ) { [root] (handle, files, group, _) throws(StorageError) in
            try ValueReader(on: SystemDisk(root: root), in: "groups").value(
                of: handle,
                in: files,
                group: group
            )
        }
    }

    func snapshotStore() throws -> SnapshotStore<SystemDisk> {
        try SnapshotStore(on: SystemDisk(root: root), in: "groups", settings: JournalSettings())
    }

    func damageFirstValue() throws {
        let file = URL(
            filePath: ValueFolder(in: root + "/groups", of: .defaultKeyspace).path(of: 1)
        )
        var bytes = try Data(contentsOf: file)
        bytes[1] ^= 1
        try bytes.write(to: file)
    }

    func replica(_ group: GroupID) throws -> RecoveredReplica {
        let survivor = try open()
        if let seeded = survivor.seeded.first(where: { $0.id == group }) { return seeded }
        let seed = GroupSeed(id: group, source: .empty(.partition), configuration: .unknown)
        return try Recovery.replica(
            of: seed,
            survivor.held[0][group],
            mayBeLost: false,
            hasPeers: true
        )
    }

    func run(_ job: SnapshotJob, on shard: ShardID) async -> StorageCompletion? {
        jobsLeft -= 1
        return jobsLeft < 0 ? .failed("crashed") : threads?.snapshots.run(job)
    }

    func run(_ job: JournalJob, on shard: ShardID) async -> StorageCompletion? {
        jobsLeft -= 1
        return jobsLeft < 0 ? .failed("crashed") : threads?.journal.run(job)
    }
}
