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

    /// The valid length of the file in bytes, including its header; zero if `isMissing`.
    public internal(set) var byteCount: Int

    /// The largest timestamp in the segment's batch headers, in milliseconds since 1970.
    public internal(set) var maxTimestamp: Int64

    /// The `maxTimestamp` of the first batch.
    ///
    /// Segments roll by record time, so that all replicas roll at the same offsets.
    public internal(set) var firstTimestamp: Int64

    /// The CRC-32C of the checksums of the segment's index blocks.
    public internal(set) var checksum: UInt32

    /// Whether the segment has no file, and stands for damaged records that await a copy (docs/design/streams.md).
    public var isMissing: Bool { byteCount == 0 }

    /// Whether both describe the same file, which may have grown in between.
    public func isEdition(of other: SegmentState) -> Bool {
        baseOffset == other.baseOffset && edition == other.edition
    }

    /// A missing segment for some of this one's offsets.
    func missing(_ offsets: Range<Offset>, edition: UInt32) -> SegmentState {
        var state = self
        (state.baseOffset, state.endOffset) = (offsets.lowerBound, offsets.upperBound)
        (state.edition, state.byteCount, state.checksum) = (edition, 0, 0)
        return state
    }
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

    /// Returns the first segment that ends after `offset`, or nil if there is none.
    public func segment(holding offset: Offset) -> SegmentState? {
        var (low, high) = (0, segments.count)
        while low < high {
            let middle = (low + high) / 2
            if segments[middle].endOffset <= offset { low = middle + 1 } else { high = middle }
        }
        return low < segments.count ? segments[low] : nil
    }

    /// Whether this manifest still lists every file of the earlier manifest `other`.
    public func names(allOf other: SegmentManifest) -> Bool {
        segments.starts(with: other.segments) { $0.isEdition(of: $1) }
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
        for _ in 0..<count { segments.append(try SegmentState(&reader)) }
        guard segments.areInOrder else { throw .malformed("segments out of order") }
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

extension [SegmentState] {
    /// Whether the segments ascend without overlaps; asserted when some are replaced.
    var areInOrder: Bool { zip(self, dropFirst()).allSatisfy { $0.endOffset <= $1.baseOffset } }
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
            count == 0 || count > UInt64(SegmentHeader.byteCount), count < 1 << 48
        else { throw .malformed("invalid segment: \(count) bytes, end offset \(endOffset)") }
        byteCount = Int(count)
    }
}
