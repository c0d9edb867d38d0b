import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

@Suite struct JournalIndexTests {
    private let disk = MemoryDisk()

    private func scan() throws -> (journal: Journal<MemoryDisk>, index: JournalIndex) {
        try Journal.scan(on: disk, in: "j", settings: small())
    }

    private func read(_ index: JournalIndex, from starts: [UInt64: UInt64]) throws -> [JournalEntry]
    {
        var entries: [JournalEntry] = []
        try index.readEntries(on: disk, from: { starts[$0.number].map { LogIndex($0) } }) {
            entries.append($0)
            return true
        }
        return entries
    }

    @Test func onlyTheRequestedEntriesAreRead() throws {
        let journal = try scan().journal
        for index: UInt64 in 1...200 { try journal.write(batch(entry(1, index), entry(2, index))) }
        let index = try scan().index
        #expect(index.groups.map(\.entries) == [[], []])
        #expect(index.indexes(of: GroupID(2)) == LogIndex(1)...LogIndex(200))
        #expect(try read(index, from: [2: 199]) == [entry(2, 199), entry(2, 200)])
        #expect(try read(index, from: [1: 201]) == [])
    }

    @Test func theLastVersionOfAnOverwrittenEntryIsRead() throws {
        let journal = try scan().journal
        try journal.write(batch(entry(1, 1), entry(1, 2), entry(1, 3), entry(1, 2, payload: "b")))
        try journal.write(batch(entry(1, 3), entry(1, 4)))
        try journal.write(batch(entry(1, 3, term: 2)))
        let log = [entry(1, 1), entry(1, 2, payload: "b"), entry(1, 3, term: 2)]
        #expect(try read(try scan().index, from: [1: 0]) == log)
    }

    @Test func filesWithoutRequestedEntriesAreSkippedAndOthersAreVerifiedAgain() throws {
        let journal = try scan().journal
        for index: UInt64 in 1...200 { try journal.write(batch(entry(1, index))) }
        let index = try scan().index
        let oldest = try #require(disk.files.keys.filter { $0.hasPrefix("j/journal-") }.min())
        disk.files[oldest]?.bytes[130] ^= 1
        #expect(try read(index, from: [1: 200]) == [entry(1, 200)])
        #expect(throws: StorageError.self) { try read(index, from: [1: 1]) }
    }
}
