import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

/// Small snapshots share files: whatever happens to one of them, the others stay what they were.
@Suite struct SnapshotSlotsTests {
    private let disk = MemoryDisk()
    private let group = GroupID(7)

    private func open() throws -> SnapshotStore<MemoryDisk> {
        try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
    }

    @discardableResult
    private func save(
        _ index: UInt64,
        _ chunk: ByteSlice = "state",
        isRedundant: Bool = false,
        in store: SnapshotStore<MemoryDisk>
    ) throws -> SnapshotDescriptor {
        let writer = store.begin(
            group: group,
            index: LogIndex(index),
            term: Term(2),
            metadata: "who votes",
            isRedundant: isRedundant
        )
        do {
            try writer.append(chunk)
            let saved = try writer.finish()
            try store.removeOlder(than: saved)
            return saved
        } catch {
            writer.abandon()
            throw error
        }
    }

    @Test func manyShareAFileAndTheNewestCountsWheneverThePowerGoes() throws {
        let store = try open()
        var paths: Set<String> = []
        for index: UInt64 in 1...100 {
            let saved = try save(index, ByteSlice("state \(index)"), in: store)
            paths.insert(saved.path)
            #expect(disk.files.count == 1)
            #expect(try store.latest(of: group) == saved)
        }
        #expect(paths.count == 4, "of 32 snapshots each")
        disk.crash()
        let again = try open()
        #expect(try again.latest(of: group)?.index == LogIndex(100))
        #expect(try contents(again) == ["state 100"])
    }

    @Test func whatACrashHasTornIsNobodysAndTheOneBeforeCounts() throws {
        let store = try open()
        let older = try save(9, "older", in: store)
        let newest = try save(10, "newest", in: store)
        let file = try #require(disk.files[newest.path])
        let whole = file.bytes
        for kept in 4_096..<whole.count {
            disk.restore(newest.path, Array(whole[..<kept]))
            let cut = try open()
            #expect(try cut.snapshots(of: group) == [.success(older)], "\(kept) bytes")
            #expect(cut.torn == (kept > 4_096 ? [group] : []))
            disk.restore(newest.path, whole)
            disk.flip(newest.path, at: kept)
            let garbled = try open()
            #expect(try garbled.snapshots(of: group) == [.success(older)], "byte \(kept)")
            #expect(garbled.torn == [group])
            disk.restore(newest.path, whole)
        }
        #expect(try open().latest(of: group) == newest)
    }

    /// The snapshot starts a file, is appended to it, fills it, or starts the next.
    @Test(arguments: [1, 2, 16, 17] as [UInt64])
    func aRedundantSnapshotSurvivesAnyCorruptByte(count: UInt64) throws {
        let store = try open()
        for index in 1..<count { try save(index, isRedundant: true, in: store) }
        let saved = try save(count, "newest", isRedundant: true, in: store)
        let scrubber = Scrubber(store)
        scrubber.begin([])
        #expect(scrubber.advance(byteCount: 1 << 20).finding == nil)
        #expect(disk.files.count == 1)
        disk.crash()
        let whole = try #require(disk.files[saved.path]).bytes
        for end in [whole.count - 4_096, whole.count] {
            for position in end - saved.byteCount..<end {
                disk.flip(saved.path, at: position)
                let again = try open()
                #expect(try again.snapshots(of: group).first?.get().index == saved.index)
                #expect(try contents(again) == ["newest"], "byte \(position)")
                disk.restore(saved.path, whole)
            }
        }
    }

    /// The caller abandons its writers if the cleanup after a save fails.
    @Test func abandoningAPublishedSnapshotKeepsIt() throws {
        let store = try open()
        try save(9, in: store)
        let writer = store.begin(group: group, index: LogIndex(10), term: Term(2), metadata: "")
        let saved = try writer.finish()
        writer.abandon()
        #expect(store.torn.isEmpty)
        #expect(try store.latest(of: group) == saved)
    }

    @Test func whoStartsOnATornFileBeginsAnotherAndThatOneGoes() throws {
        let store = try open()
        try save(9, "older", in: store)
        let torn = try save(10, "newest", in: store)
        disk.flip(torn.path, at: 4_100)
        let again = try open()
        _ = try again.snapshots(of: group)
        try save(11, "next", in: again)
        #expect(again.torn.isEmpty)
        #expect(disk.files[torn.path] == nil)
        #expect(try contents(open()) == ["next"])
    }

    @Test func rotUnderARunningProcessIsToldAndTheNextSnapshotBeginsAnotherFile() throws {
        let store = try open()
        let scrubber = Scrubber(store)
        for (place, message) in [(60, "one that nobody needs"), (4_160, "the newest")] {
            try save(20, "older", in: store)
            let newest = try save(21, "newest", in: store)
            scrubber.begin([])
            #expect(scrubber.advance(byteCount: 1 << 20).finding == nil)
            disk.flip(newest.path, at: place)
            if place > 4_096 {
                #expect(throws: StorageError.self) { try store.latest(of: group) }
            }
            scrubber.begin([])
            let finding = scrubber.advance(byteCount: 1 << 20).finding
            guard case .snapshot(group, _)? = finding else {
                Issue.record("\(message) was not found")
                return
            }
            let next = try save(22, "next", in: store)
            #expect(next.path != newest.path && disk.files[newest.path] == nil)
            #expect(try contents(store) == ["next"])
            try store.drop(group)
        }
    }

    /// The cache may have it whole, and the disk nothing of it.
    @Test func oneThatWasNotSyncedIsNotFoundByTheNextStart() throws {
        let store = try open()
        let older = try save(9, "older", in: store)
        disk.failsNextSync = true
        #expect(throws: StorageError.self) { try save(10, "newest", in: store) }
        let again = try open()
        #expect(try again.snapshots(of: group) == [.success(older)])
        #expect(again.torn.isEmpty)
        try save(11, "next", in: store)
        #expect(try contents(open()) == ["next"])
    }

    @Test func eachGetsTheRoomThatItTakes() throws {
        let store = try open()
        for (index, byteCount) in [100, 5_000, 4_000, 9_000, 20_000, 40_000, 100].enumerated() {
            let chunk = ByteSlice([UInt8](repeating: UInt8(index), count: byteCount))
            try save(UInt64(index + 1), chunk, in: store)
            disk.crash()
            #expect(try contents(store) == [chunk])
            #expect(try contents(open()) == [chunk])
        }
    }

    /// As a compaction does, whose snapshot speaks of fewer segments.
    @Test(arguments: [100, 5_000, 40_000], [100, 5_000, 40_000])
    func theSameStateSavedAgainTakesThePlaceOfTheOther(first: Int, second: Int) throws {
        let (before, after) = (
            ByteSlice([UInt8](repeating: 1, count: first)),
            ByteSlice([UInt8](repeating: 2, count: second))
        )
        try save(10, before, in: open())
        // Another process, which knows nothing of the file.
        let store = try open()
        try save(10, after, in: store)
        #expect(try contents(store) == [after])
        #expect(try contents(open()) == [after])
        #expect(disk.files.count == 1)
    }
}
