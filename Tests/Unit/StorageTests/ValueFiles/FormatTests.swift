import MartletCheckers
import MartletEnvironment
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletStorage

@Suite struct FormatTests {
    /// Format 1, which must stay readable: a compressed value, an inline value and its tombstone.
    private static let file =
        "BCi1L/0ASJ0AAGACAKABbWFydGxldCABAJVRJQkAAgACAWGgAQN9bj0AAQABAAEBYgExAAEAAQAA"
        + "AWIHAAAAAAAAAAACAAQB1AEAAQAAHe/IqYABAAAeh73u+iAAAAAbof9iAQAAAE1SVExWQUxTBxBc"
        + "2w=="
    private static let listing = "AgcAAAAAAAAAAAFzG6H/YgMCAAQ="

    private let disk = MemoryDisk()
    private let group = GroupID(2_000)
    private let history = HistoryID(seed: 7)
    private let value = ByteSlice(String(repeating: "martlet ", count: 20))
    private let stored: MemoryDisk.File

    init() throws {
        let path = ValueFolder(in: "groups", of: group).path(of: 1)
        disk.close(try disk.open(path, .create))
        stored = try #require(disk.files[path])
        stored.bytes = try #require(Base64.decode(Array(Self.file.utf8)))
    }

    @Test func theFirstFormatIsReadable() throws {
        let replica = try load()
        let versions = replica.keyspace.indexRecords(from: ChangePosition(), limit: 10).records
        #expect(versions.map(\.record.key) == ["a", "b", "b"])
        #expect(versions.map(\.record.value) == ["", "1", ""])
        #expect(versions.map(\.record.isTombstone) == [false, false, true])
        #expect(versions.map(\.digest) == [ValueDigest(of: value), nil, nil])
        #expect(replica.files.deadBytes == 0)
        #expect(try read(from: replica) == value)
    }

    @Test(arguments: [(1, 0), (2, 16)])
    func readersShareTheRoomForBlocksFromTheirSecondRead(reads: Int, cached: Int) throws {
        let (files, blocks) = (try load().files, BlockCache())
        let position = ChangePosition(revision: Revision(2))
        let handle = ValueHandle(
            history: history,
            position: position,
            digest: ValueDigest(of: value)
        )
        let readers = (0..<100).map { _ in ValueReader(on: disk, in: "groups", blocks: blocks) }
        func countReads() -> Int {
            readers.count { (try? $0.value(of: handle, in: files, group: group)) == value }
        }
        for _ in 0..<reads { #expect(countReads() == 100) }
        stored.bytes = []
        #expect(countReads() == cached)
    }

    @Test func everyChangedByteAndEveryTruncationIsDamage() throws {
        let (intact, file) = (stored.bytes, try load().files.files[0])
        for offset in intact.indices {
            var flipped = intact
            flipped[offset] ^= 1 << (offset % 8)
            for bytes in [flipped, Array(intact[..<offset])] {
                stored.bytes = bytes
                expectDamage { _ = try read(from: load()) }
                expectDamage { try ValueReader(on: disk, in: "groups").verify(file, group: group) }
            }
        }
        #expect(disk.openCount == 0)
    }

    @Test func loadingReadsNoValue() throws {
        stored.bytes[5] ^= 1
        let replica = try load()
        expectDamage { _ = try read(from: replica) }
    }

    @Test func aNewerFormatIsNotDamage() throws {
        var footer = FileFooter(directory: .empty)
        footer.format = 2
        stored.bytes = footer.encoded.array
        let path = ValueFolder(in: "groups", of: group).path(of: 1)
        #expect(throws: StorageError.newerFormat(path: path, found: 2, supported: 1)) { try load() }
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func aPositionSetKeepsExactlyItsPositions(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let first: Int64 = seed.isMultiple(of: 2) ? 1 : 1 << 62
        var (set, expected) = (PositionSet(), [ChangePosition]())
        for revision in first..<first + 200 {
            for sub in 0..<max(1, Int64.random(in: -4...5, using: &random))
            where UInt64.random(in: 0..<25, using: &random) >= seed {
                let position = ChangePosition(revision: Revision(revision), sub: sub)
                set.append(position)
                expected.append(position)
            }
        }
        #expect(Array(set) == expected && set.count == expected.count)
        #expect(set.bounds == expected[0]..<expected[expected.count - 1].next)
        #expect(try PositionSet(decoding: set.encoded) == set)
    }

    @Test func consecutivePositionsTakeOneRun() {
        var set = PositionSet()
        for revision in 2..<10_000 as Range<Int64> {
            set.append(ChangePosition(revision: Revision(revision)))
        }
        #expect(set.encoded.count == 5)
    }

    private func load() throws -> KeyspaceReplica {
        let bytes = ByteSlice(try #require(Base64.decode(Array(Self.listing.utf8))))
        let store = ValueStore(on: disk, in: "groups")
        var loader = ValueLoader(try ValueListing(decoding: bytes), of: group, in: store)
        let header = KeyspaceSnapshotHeader(
            revision: Revision(4),
            compactRevision: .zero,
            time: .zero
        )
        var keyspace = try Keyspace(header: header, leases: [])
        try loader.load(ValueLayout(history: history, inlineBytesMax: 4), into: &keyspace)
        return KeyspaceReplica(keyspace, files: try #require(loader.manifest))
    }

    private func read(from replica: KeyspaceReplica) throws -> ByteSlice {
        let position = ChangePosition(revision: Revision(2))
        let handle = ValueHandle(
            history: history,
            position: position,
            digest: ValueDigest(of: value)
        )
        return try ValueReader(on: disk, in: "groups").value(
            of: handle,
            in: replica.files,
            group: group
        )
    }

    private func expectDamage(_ body: () throws -> Void) {
        let error = #expect(throws: StorageError.self, performing: body)
        if case .damaged = error { return }
        Issue.record("not reported as damage: \(String(describing: error))")
    }
}
