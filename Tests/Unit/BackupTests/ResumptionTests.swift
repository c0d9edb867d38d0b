import MartletModel
import MartletRemote
import MartletStreams
import Synchronization
import Testing

@testable import MartletBackup

/// A backup reuses what failed ones have uploaded, unless the collector may be deleting it.
@Suite struct ResumptionTests {
    private static let owner: BackupOwner = BackupOwner(cluster: "c1", identity: nil)

    private let store: MemoryStore = MemoryStore()
    private var repository: BackupRepository { BackupRepository(store) }

    /// Uploads the records at `offsets`, two to a chunk, and then fails or finishes.
    @discardableResult
    private func backUp(
        _ offsets: Range<Int64>,
        fails: Bool = false,
        wrapper: NamedWrapper? = nil,
        isFull: Bool = false,
        cluster: String = owner.cluster,
        meanwhile: () async throws -> Void = {}
    ) async throws -> String {
        try await repository.withLease { lease in
            let summary = BackupSummary(cluster: cluster, created: 1_000, isScheduled: false)
            let writer = try await BackupWriter(
                summary,
                in: repository,
                lease: lease,
                wrapper: wrapper,
                isFull: isFull,
                runningSince: 0
            )
            let chunkBytes: Int = try 2 * Self.batch(at: 0).bytes.count
            var builder = ChunkBuilder(writer, comparesContent: false, chunkBytes: chunkBytes)
            for offset in offsets { try await builder.append(Self.batch(at: offset)) }
            try await builder.flush(at: offsets.upperBound)
            try await meanwhile()
            if fails {
                // A failure cancels the uploads in progress.
                let keys: [String] = builder.chunks.map { BackupRepository.data + $0.object }
                while keys.contains(where: { store[$0] == nil }) { await Task.yield() }
                await writer.suspend()
                return summary.id
            }
            var (catalog, tenant) = (BackupCatalog(), BackupCatalog.Tenant(name: "default"))
            tenant.keyspaces = [BackupCatalog.Keyspace(name: "default")]
            tenant.keyspaces[0].chunks = builder.chunks
            catalog.tenants = [tenant]
            return try await writer.finish(catalog).id
        }
    }

    private static func batch(at offset: Int64) throws -> RecordBatch {
        let marker: ByteSlice = ControlRecord(verdict: .commit, coordinatorEpoch: 0)
            .batch(producerID: ProducerID(1), producerEpoch: ProducerEpoch(0), timestamp: offset)
        return try RecordBatch(
            ByteSlice([0, 0, 0, 0, 0, 0, 0, UInt8(offset)] + marker.array[8...])
        )
    }

    /// Checks a backup's records, and returns the ID of the backup that uploaded each chunk.
    private func uploaders(
        of id: String,
        holding offsets: Range<Int64>,
        wrapper: NamedWrapper? = nil
    ) async throws -> [String] {
        let reader = try await BackupReader(id, in: repository, wrapper: wrapper)
        let chunks: [BackupCatalog.Chunk] = try await reader.catalog().chunks
        var bytes: [UInt8] = []
        try await reader.forEach(chunks) { bytes += $1.array }
        #expect(try bytes == offsets.flatMap { try Self.batch(at: $0).bytes.array })
        return chunks.map { String($0.object.prefix { $0 != "/" }) }
    }

    @Test(arguments: [nil, NamedWrapper()], [false, true])
    func eachAttemptContinuesTheEarlierOnes(wrapper: NamedWrapper?, isFull: Bool) async throws {
        let first = try await backUp(0..<4, fails: true, wrapper: wrapper, isFull: isFull)
        let second = try await backUp(0..<6, fails: true, wrapper: wrapper, isFull: isFull)
        #expect(try await repository.unfinishedIDs(of: Self.owner) == [first, second])
        // Retention has removed a record meanwhile.
        let last = try await backUp(1..<8, wrapper: wrapper, isFull: isFull)
        #expect(try await repository.recordedIDs() == [last])
        #expect(try await repository.discardUploads(of: [first, second]) ?? 0 > 0)
        #expect(
            try await uploaders(of: last, holding: 1..<8, wrapper: wrapper)
                == [last, first, second, last]
        )
        try await repository.delete([last])
        #expect(store.keys == [BackupRepository.indexKey])
    }

    @Test func uploadsOfAnotherClusterOrKeyAreNotReused() async throws {
        try await backUp(0..<2, fails: true)
        try await backUp(0..<2, fails: true, wrapper: NamedWrapper(name: "old"))
        try await backUp(0..<2, fails: true, wrapper: NamedWrapper(), cluster: "c2")
        // It has a data key from before the full backup was asked for.
        try await backUp(0..<2, fails: true, wrapper: NamedWrapper())
        let id = try await backUp(0..<2, wrapper: NamedWrapper(), isFull: true)
        #expect(try await uploaders(of: id, holding: 0..<2, wrapper: NamedWrapper()) == [id])
    }

    @Test func encryptedRecordsShowNoDigest() async throws {
        let id = try await backUp(0..<2, fails: true, wrapper: NamedWrapper())
        #expect(store[UnfinishedBackup.key(of: id, number: 1)]?.text.contains("digest") == false)
    }

    @Test(
        arguments: ["data/ID/1", "unfinished/ID/0", "unfinished/ID/1"],
        [nil, "damaged"] as [String?]
    )
    func whatIsLostOrDamagedIsUploadedAgain(name: String, content: String?) async throws {
        let failed = try await backUp(0..<2, fails: true)
        store["backups/" + name.replacing("ID", with: failed)] = content.map { ByteSlice($0) }
        let id = try await backUp(0..<2)
        #expect(try await uploaders(of: id, holding: 0..<2) == [id])
    }

    @Test func aRunningBackupKeepsTheUploadsThatItReuses() async throws {
        let failed = try await backUp(0..<2, fails: true)
        let id = try await backUp(0..<2) {
            let freed: Int? = try await repository.discardUploads(of: [failed])
            #expect(freed == nil)
        }
        #expect(try await uploaders(of: id, holding: 0..<2) == [failed])
    }

    @Test(arguments: [false, true])
    func anUploadWhoseDeletionIsDelayedIsNotReused(isUnlisted: Bool) async throws {
        let failed = try await backUp(0..<2, fails: true)
        let late: [(key: String, bytes: ByteSlice?)] = store.keys
            .filter { $0 != UnfinishedBackup.key(of: failed) }.map { ($0, store[$0]) }
        store.state.withLock {
            $0.isUnlisted = { isUnlisted && $0.hasPrefix(UnfinishedBackup.folder) }
        }
        try await repository.delete([])
        store.state.withLock { $0.isUnlisted = { _ in false } }
        for object in late { store[object.key] = object.bytes }
        let id = try await backUp(0..<2)
        for object in late { store[object.key] = nil }
        #expect(try await uploaders(of: id, holding: 0..<2) == [id])
    }

    @Test func anExpiryKeepsRecentUploads() async throws {
        let failed = try await backUp(0..<2, fails: true)
        try await repository.delete([], grace: .seconds(60))
        #expect(try await repository.unfinishedIDs(of: Self.owner) == [failed])
        store.state.withLock { $0.time += 61_000 }
        try await repository.delete([], grace: .seconds(60))
        #expect(store.keys == [])
    }

    @Test func failedFirstBackupsAreDeletedOneByOne() async throws {
        let ids: [String] = [
            try await backUp(0..<2, fails: true), try await backUp(0..<0, fails: true),
            try await backUp(2..<4, fails: true),
        ]
        for id in ids {
            _ = try await repository.planDeletion(of: id)
            _ = try await repository.deleteOrDiscard(id)
        }
        #expect(store.keys == [])
    }

    @Test func theRecordsOfThisReleaseAreRead() async throws {
        let summary: String =
            #"{"bytes":0,"catalog":"","cluster":"c1","created":0,"format":1,"id":"1-a","#
            + #""isScheduled":false,"keyspaces":0,"tenants":0,"topics":0,"uploadedBytes":0}"#
        let chunk: ByteSlice = try Self.batch(at: 0).bytes
        let list: String =
            #"[{"digest":"\#(chunk.sha256Text)","lastBatch":{"checksum":1,"offset":0},"#
            + #""name":"1-a/1","sha256":"\#(chunk.sha256Text)","size":\#(chunk.count)}]"#
        store["backups/unfinished/1-a/0"] = ByteSlice(#"{"isFull":false,"summary":\#(summary)}"#)
        store["backups/unfinished/1-a/1"] = ByteSlice(list + ByteSlice(list).sha256Text + "\n")
        store["backups/data/1-a/1"] = chunk
        #expect(try await uploaders(of: backUp(0..<1), holding: 0..<1) == ["1-a"])
    }
}
