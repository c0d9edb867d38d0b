import FoundationEssentials
import MartletHost
import MartletModel
import Testing

@testable import MartletBackup

@Suite struct CatalogLineTests {
    let store = MemoryStore()
    var repository: BackupRepository { BackupRepository(store) }

    private func reader(_ summary: BackupSummary) async throws -> BackupReader {
        try await BackupReader(summary.id, in: repository, wrapper: NamedWrapper())
    }

    @Test(arguments: [nil, NamedWrapper()])
    func aLargeCatalogIsStoredInPartsAndReadWhole(wrapper: NamedWrapper?) async throws {
        var written: BackupCatalog.Tenant?
        let summary = try await repository.backUp(at: 1, wrapper: wrapper) { writer, tenant in
            var builder = ChunkBuilder(writer, comparesContent: false, chunkBytes: 1)
            for number in 0..<130 { try await builder.append("x", upTo: Int64(number)) }
            tenant = try #require(Self.pinned.tenants.first)
            tenant.acls = Array(repeating: tenant.acls[0], count: 129)
            tenant.keyspaces[0].chunks = builder.chunks
            tenant.topics[0].partitions[0].chunks = builder.chunks
            let offsets = (0..<200).map {
                BackupCatalog.GroupOffset(
                    topic: "t",
                    partition: $0,
                    offset: 7,
                    metadata: Data(count: 4_000)
                )
            }
            tenant.groups = (0..<5).map { BackupCatalog.Group(id: Data([$0]), offsets: offsets) }
            written = tenant
        }
        let reader = try await reader(summary)
        #expect(try await reader.catalog().tenants == [written])
        #expect(reader.manifest.objectCount == 133)
        #expect(reader.manifest.objects.values.allSatisfy { $0.size < 3 << 20 })
        let narrowed = try await reader.catalog { $0.filter { $0.partition == 199 } }
        #expect(narrowed.tenants[0].groups.map(\.offsets.count) == [1, 1, 1, 1, 1])
        #expect(try await reader.catalogWithoutGroups().tenants[0].groups == [])
    }

    @Test func aNodeTakesAsManyObjectsAsItsMemoryLists() async throws {
        let small = BackupRepository(store, memoryBytes: 3 * BackupLimits.objectEntryBytes)
        let error = await #expect(throws: CLIError.self) {
            try await small.backUp(at: 1) { writer, _ in
                for text: ByteSlice in ["a", "b", "c"] { _ = try await writer.upload(text) }
            }
        }
        #expect(error?.fix.contains("--memory") == true)
    }

    /// These lines are a stored format, and must stay readable.
    private static let lines: [ByteSlice] = [
        """
        {"tenant":{"head":{"acls":[],"admins":[],"groupSettings":{},"groups":[],"isSuspended":false,\
        "keyspaces":[],"name":"default","quotas":{},"regions":[],"revocations":[],"shareGroups":[],\
        "topics":[],"users":{}}}}
        """,
        """
        {"acls":{"items":[{"host":"*","isDeny":false,"isPrefix":false,"name":"t","operation":"read",\
        "type":"topic","user":"u"}]}}
        """,
        #"{"revocations":{"items":[{"coversEarlier":false,"id":"r","revokedAt":1}]}}"#,
        #"{"user":{"credentials":[],"name":"u"}}"#,
        #"{"groupSettings":{"id":"g","settings":{"a":"b"}}}"#,
        """
        {"group":{"id":"Zw==","isShared":true,"offsets":[{"metadata":"","offset":1,"partition":0,"topic":"t"}]}}
        """,
        #"{"keyspace":{"head":{"chunks":[],"name":"k","regions":[]}}}"#,
        #"{"keyspaceChunks":{"items":[{"end":1,"object":"1/1"}]}}"#,
        #"{"topic":{"head":{"id":"1-2","name":"t","partitions":[],"settings":{}}}}"#,
        #"{"partition":{"head":{"chunks":[],"end":2,"stableEnd":2,"start":0}}}"#,
        #"{"partitionChunks":{"items":[{"end":2,"object":"1/2"}]}}"#,
    ]

    private static var pinned: BackupCatalog {
        var catalog = BackupCatalog()
        for text in lines {
            #expect(BackupJSON.decode(CatalogLine.self, from: text).map { catalog.add($0) } == true)
        }
        return catalog
    }

    @Test func theThirdFormatIsPinned() async throws {
        var written: [ByteSlice] = []
        try await Self.pinned.tenants[0].forEachLine { written.append(try BackupJSON.encode($0)) }
        #expect(written == Self.lines)
        #expect(
            try BackupJSON.encode(CatalogLine.part(object: "1/3")) == #"{"part":{"object":"1/3"}}"#
        )
    }

    @Test func aLineWithoutItsOwnerIsRejected() throws {
        let lines = try Self.lines.map {
            try #require(BackupJSON.decode(CatalogLine.self, from: $0))
        }
        var catalog = BackupCatalog()
        #expect(lines.dropFirst().map { catalog.add($0) }.allSatisfy { !$0 })
        #expect([0, 7, 9, 10].map { catalog.add(lines[$0]) } == [true, false, false, false])
    }
}
