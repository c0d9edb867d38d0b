internal import MartletModel
internal import MartletStreams

/// A sparse index of a segment, with offsets, timestamps and a checksum per block.
///
/// A block is a run of whole batches. Blocks are contiguous and start after the segment header.
struct SegmentIndex: Sendable, Equatable {
    struct Block: Sendable, Equatable {
        var firstOffset: Offset
        var position: Int
        var byteCount: Int

        /// The largest timestamp in the block's batch headers, in milliseconds since 1970.
        var maxTimestamp: Int64

        /// The checksum of all bytes of the block, including fields that batch checksums omit.
        var checksum: CRC32C

        var end: Int { position + byteCount }
    }

    private(set) var blocks: [Block] = []

    /// Indexes a batch at byte `position`, which must be the end of the previous batch.
    ///
    /// Set `isChecked` only if the batch's own checksum was verified, so that it can be reused.
    /// That holds for batches from a partition but not for those read from disk.
    mutating func add(
        _ batch: StoredBatch,
        _ stamp: ByteSlice,
        at position: Int,
        isChecked: Bool
    ) {
        precondition(
            position == (blocks.last?.end ?? SegmentHeader.byteCount),
            "indexed batches must be contiguous"
        )
        if blocks.last.map({ $0.byteCount >= SegmentLimits.blockBytes }) ?? true {
            blocks.append(
                Block(
                    firstOffset: batch.baseOffset,
                    position: position,
                    byteCount: 0,
                    maxTimestamp: .min,
                    checksum: CRC32C()
                )
            )
        }
        let last = blocks.count - 1
        blocks[last].checksum.add(stamp)
        if isChecked {
            blocks[last].checksum.add(checkedBatch: batch.received, from: stamp.count)
        } else {
            blocks[last].checksum.add(batch.unstamped)
        }
        blocks[last].byteCount += batch.byteCount
        blocks[last].maxTimestamp = max(blocks[last].maxTimestamp, batch.maxTimestamp)
    }

    /// The segment's checksum: the CRC-32C of its blocks' checksums.
    var checksum: UInt32 {
        var writer = ByteWriter(capacity: blocks.count * 4)
        for block in blocks { writer.integer(block.checksum.value) }
        return CRC32C.of(writer.bytes)
    }

    /// Returns the number of the last block that starts at or before `offset`, or zero if none
    /// does.
    func block(of offset: Offset) -> Int {
        var low = 0
        var high = blocks.count
        while low < high {
            let middle = (low + high) / 2
            if blocks[middle].firstOffset <= offset { low = middle + 1 } else { high = middle }
        }
        return max(0, low - 1)
    }
}

/// The index file of a sealed segment, which can be rebuilt from the segment.
///
///     MRTLSIDX · format, blocks: UInt32 · blocks: firstOffset, position, byteCount, maxTimestamp:
///     Int64, checksum: UInt32 · CRC-32C of all before: UInt32
extension SegmentIndex {
    static let format: UInt32 = 1
    private static let magic: ByteSlice = "MRTLSIDX"
    private static let blockByteCount = 36

    var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 20 + blocks.count * Self.blockByteCount)
        writer.slice(Self.magic)
        writer.integer(Self.format)
        writer.integer(UInt32(blocks.count))
        for block in blocks {
            writer.integer(block.firstOffset.number)
            writer.integer(Int64(block.position))
            writer.integer(Int64(block.byteCount))
            writer.integer(block.maxTimestamp)
            writer.integer(block.checksum.value)
        }
        writer.integer(CRC32C.of(writer.bytes))
        return writer.slice
    }

    /// Decodes an index; returns nil if it is corrupt or does not match `state`.
    init?(_ bytes: ByteSlice, of state: SegmentState) {
        self.init(bytes)
        guard matches(state) else { return nil }
    }

    /// Whether this indexes exactly that segment; asserted on writing.
    func matches(_ state: SegmentState) -> Bool {
        guard let first = blocks.first, let last = blocks.last else { return false }
        return first.firstOffset >= state.baseOffset && last.firstOffset < state.endOffset
            && last.end == state.byteCount && checksum == state.checksum
    }

    /// Decodes an index; returns nil if it is corrupt.
    init?(_ bytes: ByteSlice) {
        guard bytes.count >= 20, bytes[0..<8] == Self.magic else { return nil }
        var reader = ByteReader(bytes)
        var position = SegmentHeader.byteCount
        var offset = Offset.zero
        do throws(DecodeError) {
            try reader.skip(8)
            guard try reader.integer(UInt32.self) == Self.format else { return nil }
            let count = Int(try reader.integer(UInt32.self))
            guard reader.remaining == count * Self.blockByteCount + 4 else { return nil }
            for _ in 0..<count {
                let block = try Self.block(&reader)
                guard block.position == position, block.byteCount > 0,
                    block.byteCount < (1 << 48) - position, block.firstOffset >= offset
                else { return nil }
                position = block.end
                offset = block.firstOffset
                blocks.append(block)
            }
            let checksum = try reader.integer(UInt32.self)
            guard checksum == CRC32C.of(bytes[0..<bytes.count - 4]) else { return nil }
        } catch {
            return nil
        }
    }

    private static func block(_ reader: inout ByteReader) throws(DecodeError) -> Block {
        Block(
            firstOffset: Offset(try reader.integer()),
            position: Int(try reader.integer(Int64.self)),
            byteCount: Int(try reader.integer(Int64.self)),
            maxTimestamp: try reader.integer(),
            checksum: CRC32C(continuing: try reader.integer())
        )
    }
}
