import MartletCheckers
import MartletEnvironment
import MartletModel
import Testing

@testable import MartletStorage

/// What the writer asserts is damage to the reader, even under valid checksums.
struct JournalInvariantTests {
    /// Opens a journal whose only batch has these fields.
    private func reopen(
        number: UInt64 = 1,
        synced: UInt64 = 0,
        oldestFile: UInt64 = 1,
        link: UInt64 = 0
    ) throws {
        let disk = MemoryDisk()
        let file = try Journal.open(on: disk, in: "j", settings: small()).journal.files[0]
        let body = RecordCodec.link(RecordCodec.encode(batch(entry(1, 1)))) { _ in link }
        let header = BatchHeader(
            file: file.header.number,
            number: number,
            synced: synced,
            oldestFile: oldestFile,
            previous: 0,
            length: body.byteCount,
            bodyChecksum: body.checksum(from: file.seed)
        )
        let slices = [header.encoded(from: file.seed).bytes] + body.slices.map(\.bytes)
        try disk.write(file.id, at: file.position, slices)
        #expect(try Journal.open(on: disk, in: "j", settings: small()).recovered.count == 1)
    }

    @Test func aBatchThatRefersForwardsIsDamage() throws {
        try reopen()
        #expect(throws: StorageError.self) { try reopen(synced: 1) }
        #expect(throws: StorageError.self) { try reopen(oldestFile: 2) }
        #expect(throws: StorageError.self) { try reopen(link: 1) }
        #expect(throws: StorageError.self) { try reopen(number: .max) }
    }
}
