public import MartletBytes
public import MartletModel
public import MartletStreams

/// One segment as far as it is known to be on disk.
public struct SegmentState: Sendable, Equatable {
    /// That of its first batch, and of its files' names.
    public internal(set) var baseOffset: Offset

    /// Tells files with the same first offset apart: a segment that is written anew, or comes from a
    /// peer, has one that none had before.
    public internal(set) var edition: UInt32 = 0

    /// Behind its last batch.
    public internal(set) var endOffset: Offset

    /// Of the file, with its head.
    public internal(set) var byteCount: Int

    /// Milliseconds since 1970, of its latest record.
    public internal(set) var maxTimestamp: Int64

    /// The same of its first batch: a segment is sealed by the age of records, so that all replicas
    /// end theirs at the same offsets.
    public internal(set) var firstTimestamp: Int64

    /// CRC-32C of its blocks' checksums.
    public internal(set) var checksum: UInt32
}

/// Which segments a partition has, and how long they are: what a snapshot says of them.
///
/// Whatever else is in the folder was written after that snapshot, and is in the journal still, or
/// was to be deleted when it was taken. As a value it is what readers go by.
public struct SegmentManifest: Sendable, Equatable {
    /// The oldest first.
    public internal(set) var segments: [SegmentState] = []

    /// Where batches lie in the last segment, if it takes more; a sealed one has a file for that.
    var activeIndex: SegmentIndex?

    /// How far they are compacted.
    public internal(set) var compaction = Compaction()

    public init() {}

    /// Whether the last one takes more batches.
    public var isLastActive: Bool { activeIndex != nil }

    public var isEmpty: Bool { segments.isEmpty }

    /// The first offset behind all of them; nil if there is none.
    public var endOffset: Offset? { segments.last?.endOffset }

    public var byteCount: Int { segments.reduce(0) { $0 + $1.byteCount } }

    /// Whether no file is to go that `other`, an earlier one, has named: they go from the oldest on.
    public func names(allOf other: SegmentManifest) -> Bool {
        guard let first = other.segments.first else { return true }
        return segments.first?.baseOffset == first.baseOffset
            && segments.first?.edition == first.edition
    }

    private static let stateByteCount = 48

    public var encoded: ByteSlice {
        var writer = ByteWriter(capacity: 5 + segments.count * Self.stateByteCount)
        let isCompacted = compaction != Compaction()
        writer.byte((isLastActive ? 1 : 0) | (isCompacted ? 2 : 0))
        writer.integer(UInt32(segments.count))
        if isCompacted {
            writer.integer(compaction.end.number)
            writer.integer(compaction.tombstonesEnd.number)
        }
        for segment in segments {
            writer.integer(segment.baseOffset.number)
            writer.integer(segment.edition)
            writer.integer(segment.endOffset.number)
            writer.integer(UInt64(segment.byteCount))
            writer.integer(segment.maxTimestamp)
            writer.integer(segment.firstTimestamp)
            writer.integer(segment.checksum)
        }
        if let activeIndex { writer.slice(activeIndex.encoded) }
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let flags = try reader.byte()
        let count = try reader.integer(UInt32.self)
        if flags & 2 != 0 {
            compaction.end = Offset(try reader.integer())
            compaction.tombstonesEnd = Offset(try reader.integer())
            guard compaction.end > .zero,
                (.zero...compaction.end).contains(compaction.tombstonesEnd)
            else { throw .malformed("invalid compaction end offset \(compaction.end)") }
        }
        // Compaction may split files, so a manifest can have more than `segmentsMax`.
        guard flags <= 3,
            Int(count) * Self.stateByteCount <= reader.remaining
        else { throw .malformed("\(count) segments do not fit in \(reader.remaining) bytes") }
        var end = Offset.zero
        for _ in 0..<count {
            let segment = try SegmentState(&reader)
            guard segment.baseOffset >= end else { throw .malformed("segments out of order") }
            end = segment.endOffset
            segments.append(segment)
        }
        let isLastActive = flags & 1 != 0
        guard isLastActive, let last = segments.last else {
            guard !isLastActive, reader.isAtEnd else {
                throw .malformed("trailing bytes after the segment list")
            }
            return
        }
        guard let index = SegmentIndex(try reader.slice(reader.remaining), of: last) else {
            throw .malformed("invalid index of the last segment")
        }
        activeIndex = index
    }
}

extension SegmentState {
    /// The segment as the manifest describes it.
    public var extent: LogExtent {
        LogExtent(
            end: endOffset,
            byteCount: byteCount,
            maxTimestamp: maxTimestamp,
            firstTimestamp: firstTimestamp,
            hasUndatedBatches: maxTimestamp < 0
        )
    }

    fileprivate init(_ reader: inout ByteReader) throws(DecodeError) {
        baseOffset = Offset(try reader.integer())
        edition = try reader.integer()
        endOffset = Offset(try reader.integer())
        let count = try reader.integer(UInt64.self)
        maxTimestamp = try reader.integer()
        firstTimestamp = try reader.integer()
        checksum = try reader.integer()
        guard baseOffset >= .zero, baseOffset < endOffset,
            endOffset.number <= RecordLimits.offsetMax,
            count > UInt64(SegmentHeader.byteCount), count < 1 << 48
        else { throw .malformed("invalid segment: \(count) bytes, end offset \(endOffset)") }
        byteCount = Int(count)
    }
}
