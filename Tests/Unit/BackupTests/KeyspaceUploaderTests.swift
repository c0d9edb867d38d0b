import MartletCheckers
import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletBackup

@Suite struct KeyspaceUploaderTests {
    private let store = MemoryStore()
    private var repository: BackupRepository { BackupRepository(store) }

    private func versions(_ numbers: Range<Int>, text: String = "v") -> [SnapshotRecord] {
        numbers.map {
            SnapshotRecord(
                position: ChangePosition(revision: Revision(Int64(2 + $0 / 3)), sub: Int64($0 % 3)),
                key: ByteSlice("key \($0)"),
                value: ByteSlice(String(repeating: text, count: 1_000)),
                createRevision: Revision(2),
                version: 1
            )
        }
    }

    private func file(of records: [SnapshotRecord]) -> [ByteSlice] {
        var (framer, header, body) = (KeyspaceFileFramer(), ByteWriter(), ByteWriter())
        header.byte(KeyspaceFile.ChunkKind.header.rawValue)
        KeyspaceCodec.encode(Keyspace().snapshotHeader(), [], into: &header)
        body.byte(KeyspaceFile.ChunkKind.records.rawValue)
        for record in records { KeyspaceCodec.encode(record, into: &body) }
        let parts = [header.slice, body.slice].flatMap { framer.frame($0) }
        return parts + [framer.end(), framer.digest]
    }

    private func decode(_ file: [ByteSlice]) throws -> [ImportedVersion] {
        var decoder = KeyspaceFileDecoder()
        let items = try file.flatMap { try decoder.append($0) }
        try decoder.finish()
        return items.compactMap { if case .version(let version) = $0 { version } else { nil } }
    }

    /// Takes a backup, deletes all earlier ones, and checks that it restores exactly `records`.
    @discardableResult
    private func backUp(
        _ records: [SnapshotRecord],
        at second: Int64,
        wrapper: NamedWrapper? = nil
    ) async throws -> BackupSummary {
        let earlier = try await repository.ids()
        let summary = try await repository.backUp(at: second, wrapper: wrapper) { writer, tenant in
            let parent = writer.parent.tenants.first?.keyspaces.first
            var uploader = KeyspaceUploader(
                writer,
                parent: parent,
                chunkBytes: 20_000
            )
            for bytes in file(of: records) { try await uploader.append(bytes) }
            tenant.keyspaces = [BackupCatalog.Keyspace(name: "default")]
            try await uploader.finish(&tenant.keyspaces[0])
        }
        try await repository.delete(earlier)
        let reader = try await BackupReader(summary.id, in: repository, wrapper: wrapper)
        try await reader.verify()
        let saved = try await reader.catalog().tenants[0].keyspaces[0]
        var (joiner, joined) = (KeyspaceJoiner(saved), [ByteSlice]())
        try await reader.forEach(saved.chunks) { joined.append(try joiner.join($1)) }
        let isEqual = try decode(joined) == decode(file(of: records))
        #expect(isEqual, "the backup at \(second) s differs")
        return summary
    }

    @Test(arguments: [nil, NamedWrapper()])
    func aCompactionInEveryChunkUploadsOnlyTheNewVersions(wrapper: NamedWrapper?) async throws {
        try await backUp(versions(0..<200), at: 1, wrapper: wrapper)
        let kept = versions(0..<200).filter { $0.position.sub != 1 }
        let second = try await backUp(kept + versions(200..<210), at: 2, wrapper: wrapper)
        #expect((10_000..<15_000).contains(second.uploadedBytes))
    }

    /// These bytes are a stored format, and must stay readable.
    @Test func theSecondFormatIsPinned() throws {
        let entry: ByteSlice = """
            {"chunks":[{"end":544,"object":"1/3"},{"end":3,"object":"1/1","run":{"digests":"1/2",\
            "lastSub":0,"partialSince":1000,"retained":"Ag=="}}],"isSplit":true,"name":"k","regions":[]}
            """
        let header = ByteSlice([33, 2, 3] + [UInt8](repeating: 0, count: 31))
        let run = ByteSlice([0, 2, 0, 1, 97, 1, 120, 2, 1, 0, 0, 3, 0, 1, 97, 1, 121, 2, 2, 0])
        let saved = try #require(BackupJSON.decode(BackupCatalog.Keyspace.self, from: entry))
        #expect(try BackupJSON.encode(saved) == entry)
        var joiner = KeyspaceJoiner(saved)
        let restored = try decode([joiner.join(header), joiner.join(run)])
        let kept = ImportedVersion(revision: 3, key: "a", value: "y", createRevision: 2, version: 2)
        #expect(restored == [kept])
    }

    @Test func aDeletedValueLeavesNewBackupsAfterAWeek() async throws {
        func holdsSecret() -> Bool {
            store.keys.contains { store[$0]?.text.contains("###") == true }
        }
        try await backUp(versions(0..<1, text: "#") + versions(1..<50), at: 1)
        for day: Int64 in [1, 5, 9] {
            try await backUp(versions(1..<50), at: day * 86_400)
            #expect(holdsSecret() == (day < 9))
        }
    }

    @Test func aChunkThatIsLostOrHasDamagedDigestsIsUploadedAgain() async throws {
        let folder = BackupRepository.data + (try await backUp(versions(0..<80), at: 1).id)
        store[folder + "/1"] = nil
        store[folder + "/4"] = store[folder + "/2"]
        #expect((40_000..<50_000).contains(try await backUp(versions(0..<80), at: 2).uploadedBytes))
    }

    @Test func aChunkThatFailedVerificationIsUploadedAgain() async throws {
        let id = try await backUp(versions(0..<80), at: 1).id
        let path = BackupRepository.data + id + "/1"
        store[path] = store[path].map { ByteSlice([UInt8](repeating: 0, count: $0.count)) }
        let reader = try await BackupReader(id, in: repository, wrapper: nil)
        await #expect(throws: (any Error).self) { try await reader.verify() }
        #expect((20_000..<30_000).contains(try await backUp(versions(0..<80), at: 2).uploadedBytes))
        try await backUp(versions(0..<80), at: 3)
        #expect(!store.keys.contains { $0.hasPrefix(BackupRepository.corrupt) })
    }

    @Test func smallIncrementsAreMerged() async throws {
        for count in 40..<70 { try await backUp(versions(0..<count), at: Int64(count)) }
        #expect(store.keys.count < 25)
    }

    @Test(arguments: 0..<4)
    func compactionsAndRollbacksAreRestoredExactly(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        var (records, end) = (versions(0..<100), 100)
        for second: Int64 in 1...12 {
            let summary = try await backUp(records, at: second)
            #expect(summary.bytes < 2_200 * records.count + 5_000)
            let percent = random.next() % 50
            records.removeAll { _ in random.next() % 100 < percent }
            if random.next() % 3 == 0 { end = max(0, end - Int(random.next() % 60)) }
            let added = versions(end..<end + 1 + Int(random.next() % 40), text: "\(second % 10)")
            records = records.filter { $0.position < added[0].position } + added
            end += added.count
        }
    }
}
