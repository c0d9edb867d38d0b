import MartletCheckers
import MartletModel
import MartletStorage
import Testing

@Suite struct JournalErasureTests {
    private let disk = MemoryDisk()

    private var holdsSecret: Bool {
        disk.files.values.contains { $0.bytes.firstRange(of: Array("secret".utf8)) != nil }
    }

    /// The secret is in the current file, or also in spares and recycled files.
    @Test(arguments: [1, 40, 200] as [UInt64])
    func releasedEntriesLeaveEveryJournalFile(count: UInt64) throws {
        let (journal, _) = try Journal.open(on: disk, in: "journal", settings: small())
        for index in 1...count {
            try journal.write(batch(entry(1, index, payload: "secret")))
            try journal.write(mark(1, index))
            try journal.release(GroupID(1), upTo: LogIndex(index))
            try journal.prepareNextFile()
        }
        try journal.write(batch(entry(2, 1)))
        #expect(holdsSecret)
        try journal.beginErasure()
        #expect(try journal.continueErasure() == [GroupID(2)])
        try journal.write(batch(entry(2, 1)))
        #expect(try journal.continueErasure() == nil)
        disk.crash()
        #expect(!holdsSecret)
        let (_, groups) = try Journal.open(on: disk, in: "journal", settings: small())
        #expect(groups.map(\.marker?.index) == [LogIndex(count), nil])
        #expect(groups.map(\.entries.count) == [0, 1])
    }

    @Test func anIdleJournalIsReplacedOnlyOnce() throws {
        let (journal, _) = try Journal.open(on: disk, in: "journal", settings: small())
        for _ in 0..<3 {
            try journal.beginErasure()
            #expect(try journal.continueErasure() == nil)
        }
        #expect(Array(disk.files.keys) == ["journal/journal-0000000000000002"])
    }

    @Test func earlierSnapshotSlotsAreReplaced() throws {
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        func save(_ index: UInt64, _ chunk: ByteSlice) throws {
            let writer = store.begin(
                group: GroupID(7),
                index: LogIndex(index),
                term: Term(1),
                metadata: ""
            )
            try writer.append(chunk)
            try store.removeOlder(than: try writer.finish())
        }
        try save(1, "secret")
        try save(2, "state")
        store.replaceFiles(of: GroupID(7))
        #expect(holdsSecret && store.hasFilesToReplace(of: GroupID(7)))
        try save(2, "state")
        #expect(!holdsSecret && !store.hasFilesToReplace(of: GroupID(7)))
        #expect(try contents(store) == ["state"])
    }
}
