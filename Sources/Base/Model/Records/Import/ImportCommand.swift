/// A step in filling a partition with another log's batches at their original offsets.
public enum ImportCommand: Sendable, Equatable {
    /// Makes the partition read-only for producers. An empty partition then starts at `logStart`.
    case begin(logStart: Offset)

    /// Everything that the source has in `offsets`. Offsets that are in no batch become gaps.
    ///
    /// The batches are in order, lie within `offsets` and have no producer.
    case write(offsets: Range<Offset>, batches: [RecordBatch])

    /// Ends the import for good: later writes are refused, and producers continue at the end offset.
    case finish

    /// The encoded size of a write that has only a gap.
    public static let gapByteCount = 17

    /// Whether the command is a gap too long to be stored as contiguous batches; it needs feature level 16.
    public var isJump: Bool {
        guard case .write(let offsets, let batches) = self, batches.isEmpty else { return false }
        return offsets.upperBound.number - offsets.lowerBound.number
            > RecordLimits.importedOffsetsMax
    }

    /// Whether the command has an offset that nodes below feature level 11 reject.
    public var hasHighOffsets: Bool {
        switch self {
        case .begin(let logStart): logStart.number >= RecordLimits.producedOffsetMax
        case .write(let offsets, _): offsets.upperBound.number >= RecordLimits.producedOffsetMax
        case .finish: false
        }
    }
}

extension ImportCommand {
    /// The first byte; the numbers are on disk.
    private enum Kind: UInt8 {
        case begin = 1
        case write = 2
        case finish = 3
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        encode(into: &writer)
        return writer.slice
    }

    public func encode(into writer: inout ByteWriter) {
        switch self {
        case .begin(let logStart):
            writer.byte(Kind.begin.rawValue)
            writer.integer(logStart.number)
        case .write(let offsets, let batches):
            writer.reserve(batches.reduce(Self.gapByteCount) { $0 + $1.bytes.count })
            writer.byte(Kind.write.rawValue)
            writer.integer(offsets.lowerBound.number)
            writer.integer(offsets.upperBound.number)
            for batch in batches { writer.slice(batch.bytes) }
        case .finish: writer.byte(Kind.finish.rawValue)
        }
    }

    /// Decodes a command and checks its batches' headers, but not their checksums or records.
    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let number = try reader.byte()
        guard let kind = Kind(rawValue: number) else {
            throw .malformed("unknown import command \(number)")
        }
        switch kind {
        case .begin: self = .begin(logStart: try Self.offset(from: &reader))
        case .write:
            let start = try Self.offset(from: &reader)
            let end = try Self.offset(from: &reader)
            let spanMax = reader.isAtEnd ? RecordLimits.offsetMax : RecordLimits.importedOffsetsMax
            guard (0...spanMax).contains(end.number - start.number) else {
                throw .malformed("invalid offset range from \(start) to \(end)")
            }
            let batches = try Self.batches(in: try reader.slice(reader.remaining), start..<end)
            self = .write(offsets: start..<end, batches: batches)
        case .finish: self = .finish
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after an import command") }
    }

    private static func offset(from reader: inout ByteReader) throws(DecodeError) -> Offset {
        let number = try reader.integer(Int64.self)
        guard (0...RecordLimits.offsetMax).contains(number) else {
            throw .malformed("invalid offset \(number)")
        }
        return Offset(number)
    }

    private static func batches(
        in bytes: ByteSlice,
        _ offsets: Range<Offset>
    ) throws(DecodeError) -> [RecordBatch] {
        var batches: [RecordBatch] = []
        var (rest, next) = (bytes, offsets.lowerBound)
        while !rest.isEmpty {
            guard batches.count < RecordLimits.importedBatchesMax else {
                throw .tooLarge("more than \(RecordLimits.importedBatchesMax) batches")
            }
            guard let count = RecordBatch.byteCount(atStartOf: rest), count <= rest.count,
                let batch = try? RecordBatch(rest[0..<count])
            else { throw .malformed("invalid record batch after offset \(next)") }
            let base = batch.header.baseOffset
            guard base >= next, base < offsets.upperBound, batch.endOffset <= offsets.upperBound
            else { throw .malformed("the batch at offset \(base) is out of order") }
            guard batch.header.isImportable else {
                throw .malformed(
                    "the batch at offset \(base) has a producer, is a marker or has an invalid record count"
                )
            }
            batches.append(batch)
            next = batch.endOffset
            rest = rest[count..<rest.count]
        }
        return batches
    }
}

extension RecordBatchHeader {
    /// Whether the batch has records, and no producer state that could collide with the target's.
    fileprivate var isImportable: Bool {
        recordCount > 0 && recordCount - 1 <= lastOffsetDelta && producerID == .none
            && producerEpoch == .none && baseSequence == -1
            && attributes == attributes.codecAndTimestampType
    }
}
