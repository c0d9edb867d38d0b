public import MartletModel
public import MartletStreams

/// The index object of a remote segment: where its blocks are, and its aborted transactions.
///
///     MRTLTIER · format, block count, aborted count: UInt32
///     block    end offset, largest timestamp: Int64 · part, position, length, CRC-32C: UInt32
///     aborted  producer ID, first offset, last offset: Int64
public struct RemoteIndex: Sendable, Equatable {
    /// Whole batches, stored with one checksum and encrypted together.
    struct Block: Sendable, Equatable {
        var endOffset: Offset
        var maxTimestamp: Int64
        var part: Int

        /// The stored bytes within the part.
        var range: Range<Int>
        var checksum: UInt32
    }

    static let format: UInt32 = 1

    /// How an index begins unless it is encrypted.
    public static let magic: ByteSlice = "MRTLTIER"

    var blocks: [Block] = []

    /// Those that overlap the segment, in the order of their markers.
    var aborted: [AbortedTransaction] = []

    init() {}

    /// The number of objects that hold the blocks.
    public var partCount: Int { blocks.last.map { $0.part + 1 } ?? 0 }

    /// Where each block is stored.
    public var locations: [(part: Int, range: Range<Int>)] { blocks.map { ($0.part, $0.range) } }

    /// Checks and decrypts block `number`, and leaves out markers and aborted transactions.
    public func committedBatches(
        in stored: ByteSlice,
        _ number: Int,
        of segment: RemoteSegment
    ) throws(DecodeError) -> [RecordBatch] {
        let byProducer = Dictionary(grouping: aborted, by: \.producerID)
        return try RemoteBlock(stored: stored, number, of: segment, self).recordBatches().filter {
            let header = $0.header
            guard header.attributes.isTransactional else { return true }
            return !byProducer[header.producerID, default: []].contains {
                ($0.firstOffset...$0.lastOffset).contains(header.baseOffset)
            }
        }
        .filter { !$0.header.attributes.isControl && $0.header.recordCount > 0 }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.slice(Self.magic)
        for number in [Int(Self.format), blocks.count, aborted.count] {
            writer.integer(UInt32(number))
        }
        for block in blocks {
            writer.integer(block.endOffset.number)
            writer.integer(block.maxTimestamp)
            for number in [block.part, block.range.lowerBound, block.range.count] {
                writer.integer(UInt32(number))
            }
            writer.integer(block.checksum)
        }
        for transaction in aborted {
            writer.integer(transaction.producerID.number)
            writer.integer(transaction.firstOffset.number)
            writer.integer(transaction.lastOffset.number)
        }
        return writer.slice
    }

    /// Decodes an index that has been decrypted.
    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.slice(8) == Self.magic, try reader.integer(UInt32.self) == Self.format
        else { throw .malformed("not a remote index of format \(Self.format)") }
        let blockCount = try reader.integer(UInt32.self)
        let abortedCount = try reader.integer(UInt32.self)
        for _ in 0..<blockCount { try decodeBlock(from: &reader) }
        for _ in 0..<abortedCount {
            let producer = ProducerID(try reader.integer())
            let first = Offset(try reader.integer())
            let last = Offset(try reader.integer())
            guard first <= last else { throw .malformed("invalid aborted transaction") }
            aborted.append(AbortedTransaction(producerID: producer, offsets: first...last))
        }
        guard reader.isAtEnd, !blocks.isEmpty else { throw .malformed("invalid index length") }
    }

    /// Checks, decrypts and decodes the index object of `segment`.
    public init(stored: ByteSlice, of segment: RemoteSegment) throws(DecodeError) {
        let cipher = SegmentCipher(segment)
        try self.init(decoding: cipher.open(stored, block: nil, checksum: segment.indexChecksum))
        guard blocks.last?.endOffset == segment.endOffset else {
            throw .malformed("the index of a different segment")
        }
    }

    private mutating func decodeBlock(from reader: inout ByteReader) throws(DecodeError) {
        let end = Offset(try reader.integer())
        let maxTimestamp = try reader.integer(Int64.self)
        let part = Int(try reader.integer(UInt32.self))
        let position = Int(try reader.integer(UInt32.self))
        let length = Int(try reader.integer(UInt32.self))
        guard end > blocks.last?.endOffset ?? .zero, length > 0 else {
            throw .malformed("blocks out of order")
        }
        blocks.append(
            Block(
                endOffset: end,
                maxTimestamp: maxTimestamp,
                part: part,
                range: position..<position + length,
                checksum: try reader.integer()
            )
        )
    }
}
