public import MartletBytes
public import MartletModel
public import MartletStreams

/// The manifest's description of one segment.
public struct SegmentState: Sendable, Equatable {
    /// The base offset of the first batch, which also names the segment's files.
    public internal(set) var baseOffset: Offset

    /// Distinguishes files with one base offset; compaction and transfer choose an unused value.
    public internal(set) var edition: UInt32 = 0

    /// The offset after the last batch.
    public internal(set) var endOffset: Offset

    /// The valid length of the file in bytes, including its header.
    public internal(set) var byteCount: Int

    /// The largest timestamp in the segment's batch headers, in milliseconds since 1970.
    public internal(set) var maxTimestamp: Int64

    /// The `maxTimestamp` of the first batch.
    ///
    /// Segments roll by record time, so that all replicas roll at the same offsets.
    public internal(set) var firstTimestamp: Int64

    /// The CRC-32C of the checksums of the segment's index blocks.
    public internal(set) var checksum: UInt32
}

/// The list of a partition's segments and their lengths, stored in its snapshot and used by
/// readers.
///
/// Any other data in the folder is either newer than the snapshot and still in the journal, or
/// awaiting deletion.
public struct SegmentManifest: Sendable, Equatable {
    /// The segments in offset order, without overlaps.
    public internal(set) var segments: [SegmentState] = []

    /// The index of the last segment while it is active; a sealed segment has an index file.
    var activeIndex: SegmentIndex?

    /// The compaction progress that the segments reflect.
    public internal(set) var compaction = Compaction()

    public init() {}

    /// Whether the last segment is unsealed and accepts more batches.
    public var isLastActive: Bool { activeIndex != nil }

    public var isEmpty: Bool { segments.isEmpty }

    /// The offset after the last segment, or nil if there are no segments.
    public var endOffset: Offset? { segments.last?.endOffset }

    public var byteCount: Int { segments.reduce(0) { $0 + $1.byteCount } }

    /// Whether this manifest still lists every file of the earlier manifest `other`.
    ///
    /// Files are removed oldest first, so comparing the first segment is sufficient.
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
