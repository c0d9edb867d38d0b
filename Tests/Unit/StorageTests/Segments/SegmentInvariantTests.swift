import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStreams
import Testing

@testable import MartletStorage

/// What the writer asserts is damage to the reader, even under valid checksums.
struct SegmentInvariantTests {
    /// The block holds its one batch twice, or one and a half times.
    @Test(arguments: [2, 1])
    func aBlockWithOverlappingOrPartialBatchesIsDamage(extraHalves: Int) throws {
        let disk = MemoryDisk()
        var source = BatchSource()
        let segments = try opened(on: disk)
        try segments.append([try source.next()])
        let state = try segments.sync().segments[0]
        var block = try segments.reader.index(of: state).blocks[0]
        #expect(try segments.reader.batches(of: block, in: state).count == 1)
        disk.change(segments.files.path(of: state)) { bytes in
            bytes += Array(bytes[block.position...].prefix(block.byteCount * extraHalves / 2))
            block.byteCount = bytes.count - block.position
            block.checksum = CRC32C(continuing: CRC32C.of(Array(bytes[block.position...])))
        }
        #expect(throws: StorageError.self) { try segments.reader.batches(of: block, in: state) }
    }
}
