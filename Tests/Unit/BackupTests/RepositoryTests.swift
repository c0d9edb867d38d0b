import MartletHost
import MartletModel
import MartletRemote
import Synchronization
import Testing

@testable import MartletBackup

@Suite struct RepositoryTests {
    let store = MemoryStore()
    var repository: BackupRepository { BackupRepository(store) }

    /// Backs up a keyspace with one chunk for each text.
    @discardableResult
    private func backUp(
        _ texts: [String],
        at second: Int64,
        wrapper: NamedWrapper? = nil,
        meanwhile: () async throws -> Void = {}
    ) async throws -> BackupSummary {
        try await repository.backUp(at: second, wrapper: wrapper) { writer, tenant in
            var builder = ChunkBuilder(writer, comparesContent: true, chunkBytes: 1)
            for text in texts { try await builder.append(ByteSlice(text), upTo: 0) }
            tenant.keyspaces = [BackupCatalog.Keyspace(name: "default")]
            tenant.keyspaces[0].chunks = builder.chunks
            try await meanwhile()
        }
    }

    private func texts(of id: String, wrapper: NamedWrapper? = nil) async throws -> [String] {
        let reader = try await BackupReader(id, in: repository, wrapper: wrapper)
        try await reader.verify()
        var texts: [String] = []
        try await reader.forEach(reader.catalog().chunks) { texts.append($1.text) }
        return texts
    }

    private var dataKeys: [String] { store.keys.filter { $0.hasPrefix(BackupRepository.data) } }

    @Test(arguments: [nil, NamedWrapper()])
    func anyDamageToAnyObjectIsDetected(wrapper: NamedWrapper?) async throws {
        let id = try await backUp(["first", "second"], at: 1, wrapper: wrapper).id
        for key in store.keys where key != BackupRepository.indexKey {
            let original = try #require(store[key])
            var damages: [ByteSlice?] = [nil, .empty, original[0..<original.count - 1]]
            for position in stride(from: 0, to: original.count, by: 7) {
                var bytes = original.array
                bytes[position] ^= 1
                damages.append(ByteSlice(bytes))
            }
            for damage in damages {
                store[key] = damage
                // Checksums need no key.
                await #expect(throws: CLIError.self) {
                    try await BackupReader(id, in: repository, wrapper: nil).verify()
                }
            }
            store[key] = original
        }
        #expect(try await texts(of: id, wrapper: wrapper) == ["first", "second"])
    }

    @Test func anInterruptedBackupDoesNotExistAndItsChunksAreCollected() async throws {
        let first = try await backUp(["kept"], at: 1)
        let kept = dataKeys
        // The lease, the header, two chunks and the catalog come before the manifest.
        for writes in 0...5 {
            store.state.withLock { $0.writesLeft = writes }
            await #expect(throws: ObjectStoreError.self) { try await backUp(["a", "b"], at: 2) }
            #expect(try await repository.ids() == [first.id])
        }
        store.state.withLock { $0.writesLeft = .max }
        // The manifest's write may still take effect, so its lease stays until it expires.
        #expect(try await repository.delete([]) == nil)
        store.state.withLock { $0.time += BackupLimits.leaseMilliseconds }
        try await repository.delete([])
        #expect(dataKeys == kept)
    }

    @Test(arguments: [false, true])
    func aLateManifestCountsOnlyIfItsChunksRemain(isCollected: Bool) async throws {
        try await backUp(["first"], at: 1)
        let index = store[BackupRepository.indexKey]
        let late = try await backUp(["late"], at: 2).id
        let manifest = store[BackupRepository.manifests + late].take()
        store[BackupRepository.indexKey] = index
        if isCollected { try await repository.delete([]) }
        store[BackupRepository.manifests + late] = manifest
        // Both add the backups that they find to the index.
        try await backUp(["next"], at: 3)
        try await repository.delete([])
        let listing = try await repository.summaries(of: [late], reportsMissing: true)
        #expect(listing.readable.isEmpty == isCollected)
        #expect(listing.unreadable.map { $0.error } == (isCollected ? [.objectsMissing(late)] : []))
    }

    @Test func deletionKeepsSharedChunks() async throws {
        let first = try await backUp(["shared", "old"], at: 1)
        let second = try await backUp(["shared", "new"], at: 2)
        #expect(second.bytes - second.uploadedBytes == "shared".count)
        try await repository.delete([first.id])
        #expect(try await texts(of: second.id) == ["shared", "new"])
        #expect(dataKeys.count == 3)
        try await repository.delete([second.id])
        #expect(store.keys == [BackupRepository.indexKey])
    }

    @Test func aDeletionSurvivesALostUpdateOfTheIndex() async throws {
        let first = try await backUp(["old"], at: 1)
        let second = try await backUp(["new"], at: 2) {
            let index = store[BackupRepository.indexKey]
            try await repository.delete([first.id])
            store[BackupRepository.indexKey] = index
        }
        #expect(try await repository.recordedIDs() == [second.id])
        try await repository.delete([])
        #expect(dataKeys.allSatisfy { $0.contains(second.id) })
        #expect(try await texts(of: second.id) == ["new"])
    }

    @Test func aRunningBackupKeepsTheChunksOfItsDeletedParent() async throws {
        let first = try await backUp(["shared"], at: 1)
        let second = try await backUp(["shared", "new"], at: 2) {
            let freed = try await repository.delete([first.id])
            #expect(freed == nil)
        }
        #expect(try await texts(of: second.id) == ["shared", "new"])
    }

    @Test func theLeaseOfAFailedNodeExpires() async throws {
        let first = try await backUp(["old"], at: 1)
        store[BackupRepository.leases + "failed"] = "in use"
        #expect(try await repository.delete([first.id]) == nil)
        store.state.withLock { $0.time += BackupLimits.leaseMilliseconds }
        try await repository.delete([])
        #expect(store.keys == [BackupRepository.indexKey])
    }

    @Test func anUnreadableManifestStopsTheCollection() async throws {
        let first = try await backUp(["old"], at: 1)
        store[BackupRepository.manifests + first.id] = "damaged"
        await #expect(throws: CLIError.self) { try await repository.delete([]) }
        #expect(dataKeys.count == 2)
        try await repository.delete([first.id])
        #expect(store.keys == [BackupRepository.indexKey])
    }

    /// Each bit of `fault` removes one kind of evidence for the two remaining backups.
    @Test(arguments: 0..<32) func noMissingEvidenceCostsAnotherBackup(fault: Int) async throws {
        var ids: [String] = []
        for second in Int64(1)...3 {
            ids.append(try await backUp(["shared", "\(second)"], at: second).id)
        }
        let (first, others) = (ids[0], Array(ids[1...]))
        let (manifests, data) = (BackupRepository.manifests, BackupRepository.data)
        let hasNoIndex = fault & 1 != 0
        var unlisted = fault & 2 == 0 ? [] : others.map { manifests + $0 }
        if fault & 4 != 0 { unlisted += others.map { data + $0 } }
        if fault & 8 != 0 { unlisted.append(BackupRepository.leases) }
        let hidden = fault & 16 == 0 ? [] : others.map { manifests + $0 }
        // Nothing at all would show that the other backups exist.
        guard !hasNoIndex || fault & 2 == 0 || fault & (4 | 16) == 0 else { return }
        if hasNoIndex { store[BackupRepository.indexKey] = nil }
        store.state.withLock { [unlisted] state in
            state.isUnlisted = { key in unlisted.contains { key.hasPrefix($0) } }
            state.isHidden = { hidden.contains($0) }
        }
        let freed = try? await repository.delete([first])
        #expect((freed != nil) == (fault & (8 | 16) == 0))
        store.state.withLock { ($0.isUnlisted, $0.isHidden) = ({ _ in false }, { _ in false }) }
        #expect(try await texts(of: others[0]) == ["shared", "2"])
        #expect(try await texts(of: others[1]) == ["shared", "3"])
    }

    @Test func aMissingManifestStopsTheCollectionUntilItsBackupIsDeleted() async throws {
        let lost = try await backUp(["old"], at: 1)
        store[BackupRepository.manifests + lost.id] = nil
        #expect(try await repository.expectedIDs() == [lost.id])
        let ids = try await repository.recordedIDs()
        let listing = try await repository.summaries(of: ids, reportsMissing: true)
        #expect(listing.unreadable.map { $0.error } == [.manifestMissing(lost.id)])
        await #expect(throws: CLIError.self) { try await repository.delete([]) }
        await #expect(throws: CLIError.self) { try await repository.discardUploads(of: [lost.id]) }
        #expect(dataKeys.count == 2)
        try await repository.delete([lost.id])
        #expect(dataKeys == [])
    }

    @Test func theIndexFollowsAReleaseThatIgnoresIt() async throws {
        let deleted = try await backUp(["old"], at: 1)
        let stale = store[BackupRepository.indexKey]
        let added = try await backUp(["new"], at: 2)
        store[BackupRepository.indexKey] = stale
        for key in store.keys where key.contains(deleted.id) { store[key] = nil }
        try await repository.delete([])
        #expect(try await repository.index()?.catalogs == [added.id: added.catalog])
    }

    @Test func aDamagedIndexStopsTheCollectionUntilItIsDeleted() async throws {
        let first = try await backUp(["old"], at: 1)
        store[BackupRepository.indexKey] = "damaged"
        let second = try await backUp(["new"], at: 2)
        let third = try await backUp(["newest"], at: 3)
        let error = await #expect(throws: CLIError.self) {
            try await repository.delete([third.id])
        }
        #expect(error?.failure.hasPrefix("deleted backup \(third.id), but cannot tell") == true)
        store[BackupRepository.indexKey] = nil
        try await repository.delete([])
        #expect(try await repository.index()?.catalogs.keys.sorted() == [first.id, second.id])
    }

    @Test func interruptedFirstBackupsAreFreedOnceEachIsDeleted() async throws {
        #expect(try await repository.expectedIDs() == [])
        for id in ["1-a", "2-b", "3-c"] { store["\(BackupRepository.data)\(id)/1"] = "uploaded" }
        await #expect(throws: CLIError.self) { try await repository.expectedIDs() }
        await #expect(throws: CLIError.self) { try await repository.discardUploads(of: ["1-a"]) }
        #expect(try await repository.recordedIDs() == ["2-b", "3-c"])
        await #expect(throws: CLIError.self) { try await repository.delete(["2-b"]) }
        #expect(dataKeys.count == 3)
        try await repository.delete(["3-c"])
        #expect(dataKeys == [])
    }

    @Test func anIndexOfFormatOneIsRead() {
        let stored = ByteSlice(
            "martlet backup index 1\n1-a 1-a/3\n7814be160dee503153e51d804dbfb7db5b4cc211f4d0d448421c67d5a7d9f03f\n"
        )
        #expect(BackupIndex(decoding: stored)?.catalogs == ["1-a": "1-a/3"])
        #expect(BackupIndex(decoding: stored)?.encoded == stored)
    }

    @Test func aLostChunkIsUploadedAgain() async throws {
        let first = try await backUp(["lost"], at: 1)
        store["\(BackupRepository.data)\(first.id)/1"] = nil
        #expect(try await texts(of: backUp(["lost"], at: 2).id) == ["lost"])
    }

    @Test func encryptionHidesTheDataAndFollowsTheWrappingKey() async throws {
        let (one, two) = (NamedWrapper(), NamedWrapper(name: "two"))
        try await backUp(["a secret value"], at: 1)
        let first = try await backUp(["a secret value"], at: 2, wrapper: one)
        #expect(first.uploadedBytes == first.bytes)
        for key in store.keys where key.contains(first.id) {
            #expect(store[key]?.text.contains("secret") == false)
        }
        let second = try await backUp(["a secret value"], at: 3, wrapper: one)
        #expect(second.uploadedBytes < second.bytes)
        let third = try await backUp(["a secret value"], at: 4, wrapper: two)
        #expect(try await texts(of: third.id, wrapper: two) == ["a secret value"])
        await #expect(throws: CLIError.self) { try await texts(of: second.id, wrapper: two) }
        await #expect(throws: CLIError.self) { try await texts(of: second.id) }
        await #expect(throws: CLIError.self) { try await backUp(["plain"], at: 5) }
    }

    @Test func anEncryptedObjectOpensOnlyUnderItsName() throws {
        let key = BackupKey(secret: NamedWrapper().makeSecret())
        let sealed = try key.seal("value", as: "1/1")
        #expect(key.open(sealed, as: "1/1") == "value")
        #expect(key.open(sealed, as: "1/2") == nil)
    }

    @Test func retentionSparesManualBackupsAndOtherClusters() {
        let kinds = [("old", true), ("new", true), ("new", false), ("new", true), ("new", true)]
        let all = kinds.map { BackupSummary(cluster: $0.0, created: 0, isScheduled: $0.1) }
        #expect(all.expired(of: all[1].owner, keeping: 2) == [all[1].id])
    }

    @Test func retentionSparesPredecessorsAndTheLastCompleteBackups() {
        var all = ["old", "new", "new", "new", "new"].map {
            BackupSummary(cluster: "same", identity: $0, created: 0, isScheduled: true)
        }
        (all[3].omitted, all[4].omitted) = (1, 1)
        #expect(all.expired(of: all[1].owner, keeping: 1) == [all[1].id, all[3].id])
    }

    @Test func aFullStoreCanBeEmptiedAndSharedChunksAreNoLeftovers() async throws {
        let first = try await backUp(["shared"], at: 1)
        let second = try await backUp(["shared"], at: 2)
        store.state.withLock { $0.writesLeft = 0 }
        try await repository.delete([first.id])
        #expect(try await repository.discardUploads(of: [first.id]) == 0)
        try await repository.delete([second.id])
        #expect(store.keys == [BackupRepository.indexKey])
    }

    @Test func aNewerFormatIsNamed() throws {
        var manifest = BackupManifest(
            summary: BackupSummary(cluster: "c", created: 0, isScheduled: false)
        )
        manifest.summary.format = 4
        let bytes = try manifest.encoded()
        let error = #expect(throws: CLIError.self) {
            try BackupManifest(decoding: bytes, id: manifest.summary.id)
        }
        #expect(error?.failure.hasSuffix("has format 4") == true)
    }
}
