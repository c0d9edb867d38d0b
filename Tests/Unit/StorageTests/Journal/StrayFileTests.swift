import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

/// A file with an impossible number in its name counts as damage, and does not trap.
@Suite struct StrayFileTests {
    private let disk = MemoryDisk()

    @Test(arguments: ["ffffffffffffffff", "fffffffffffffffe", "7fffffffffffffff", "-1"])
    func aJournalFileNumberDoesNotOverflow(_ number: String) throws {
        var settings = small()
        settings.isRepairable = true
        try Journal.open(on: disk, in: "journal", settings: settings).journal.write(
            batch(entry(1, 1))
        )
        disk.close(try disk.open("journal/journal-\(number)", .create))
        let (journal, recovered) = try Journal.open(on: disk, in: "journal", settings: settings)
        try journal.write(batch(entry(2, 1)))
        #expect(recovered.first?.entries == [entry(1, 1)])
    }

    /// The second size is 0 after the shift to bytes.
    @Test(arguments: ["00", "18014398509481984", "9223372036854775807"])
    func aSlotSizeIsNeitherZeroNorNegative(_ size: String) throws {
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        let writer = store.begin(group: GroupID(7), index: LogIndex(1), term: Term(1), metadata: "")
        let path = try writer.finish().path
        let (stem, suffix) = (path.prefix { $0 != "." }, path.drop { $0 != "." })
        try disk.delete(path)
        disk.close(try disk.open("\(stem.dropLast(2))\(size)\(suffix)", .create))
        let reopened = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        #expect(throws: StorageError.self) { try reopened.latest(of: GroupID(7)) }
    }
}
