internal import MartletKeyspace
internal import MartletModel

// A value file, little-endian; numbers without a type are varints:
//
//     value blocks   for each value: position · length · bytes
//     index blocks   for each version: see `IndexRecord.encode`
//     directory      history · first and end position · version bytes · missing positions
//                    · for both kinds of block: count, then (first position · length · CRC-32C: UInt32)
//     footer         the directory's length and CRC-32C, format: UInt32 · MRTLVALS · CRC-32C: UInt32
//
// A block starts with a byte that names its compression. Its checksum is in the directory, whose
// checksum is in the snapshot, so neither a block nor a file can be mistaken for another.

/// Where a block is stored in its file.
struct BlockLocation: Sendable {
    var first: ChangePosition
    var offset: Int
    var byteCount: UInt32
    var checksum: UInt32

    var end: Int { offset + Int(byteCount) }
}

/// The part of a value file that stays in memory.
struct FileDirectory: Sendable {
    var history: HistoryID
    var positions = ChangePosition()..<ChangePosition()
    var versionBytes = 0
    var missing = PositionSet()
    var valueBlocks: [BlockLocation] = []
    var indexBlocks: [BlockLocation] = []

    init(history: HistoryID) { self.history = history }

    /// The blocks must fill the first `blockBytes` of the file.
    init(decoding bytes: ByteSlice, blockBytes: Int) throws(DecodeError) {
        var reader = ByteReader(bytes)
        history = try reader.history()
        let (first, end) = (try reader.position(), try reader.position())
        guard first < end else { throw .malformed("empty range of positions") }
        positions = first..<end
        versionBytes = try reader.number(
            upTo: ValueFileLimits.versionsPerFileMax * ValueFileLimits.frameBytesMax
        )
        missing = try PositionSet(decoding: try reader.lengthPrefixed())
        var offset = 0
        valueBlocks = try blocks(from: &reader, at: &offset)
        indexBlocks = try blocks(from: &reader, at: &offset)
        guard reader.isAtEnd, offset == blockBytes else {
            throw .malformed("the directory does not match the file's length")
        }
    }

    private func blocks(
        from reader: inout ByteReader,
        at offset: inout Int
    ) throws(DecodeError) -> [BlockLocation] {
        var blocks: [BlockLocation] = []
        let count = try reader.number(
            upTo: min(reader.remaining, ValueFileLimits.versionsPerFileMax)
        )
        blocks.reserveCapacity(count)
        for _ in 0..<count {
            let block = BlockLocation(
                first: try reader.position(after: positions.lowerBound.revision),
                offset: offset,
                byteCount: UInt32(try reader.number(upTo: ValueFileLimits.frameBytesMax)),
                checksum: try reader.integer()
            )
            guard positions.contains(block.first), block.first > blocks.last?.first ?? .init()
            else { throw .malformed("blocks are out of order") }
            blocks.append(block)
            offset += Int(block.byteCount)
        }
        return blocks
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.history(history)
        writer.position(positions.lowerBound)
        writer.position(positions.upperBound)
        writer.varint(UInt64(versionBytes))
        writer.lengthPrefixed(missing.encoded)
        for blocks in [valueBlocks, indexBlocks] {
            writer.varint(UInt64(blocks.count))
            for block in blocks {
                writer.position(block.first, after: positions.lowerBound.revision)
                writer.varint(UInt64(block.byteCount))
                writer.integer(block.checksum)
            }
        }
        return writer.slice
    }
}

/// The end of a value file, which keeps this layout in every format.
struct FileFooter {
    static let byteCount = 24
    static let currentFormat: UInt32 = 1
    private static let magic: ByteSlice = "MRTLVALS"

    let directoryBytes: Int
    let directoryChecksum: UInt32
    var format = currentFormat

    init(directory: ByteSlice) {
        directoryBytes = directory.count
        directoryChecksum = CRC32C.of(directory)
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        directoryBytes = Int(try reader.integer(UInt32.self))
        directoryChecksum = try reader.integer()
        format = try reader.integer()
        guard bytes == encoded else { throw .malformed("invalid footer") }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: Self.byteCount)
        writer.integer(UInt32(directoryBytes))
        writer.integer(directoryChecksum)
        writer.integer(format)
        writer.slice(Self.magic)
        writer.integer(CRC32C.of(writer.bytes))
        return writer.slice
    }
}
