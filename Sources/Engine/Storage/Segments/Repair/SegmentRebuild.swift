public import MartletEnvironment
internal import MartletModel
public import MartletStreams

/// A request to write a segment again, with other sources' batches in place of some of its own.
public struct SegmentRepair: Sendable {
    public let segment: SegmentState

    /// In offset order, without overlaps, and within the segment.
    public let copies: [RecordCopy]

    /// Whether corrupt ranges without a copy become missing segments.
    ///
    /// Otherwise such a range fails the repair.
    public let allowsMissing: Bool

    /// The segments' compaction progress afterwards, if the copies advance it.
    public var compaction: Compaction?

    public init(_ segment: SegmentState, copies: [RecordCopy], allowsMissing: Bool) {
        self.segment = segment
        self.copies = copies
        self.allowsMissing = allowsMissing
    }
}

extension Segments {
    /// Replaces a segment with a new edition; the old files remain until `sweep`.
    ///
    /// The partition must have been flushed completely, and the next manifest must go into a snapshot.
    /// It does nothing if the segment has been replaced already. After `.full`, or `.damaged` for a
    /// range that is still wanted, the segment is as before.
    public func repair(_ repair: SegmentRepair) throws(StorageError) {
        try checkAlive()
        if active?.state.isEdition(of: repair.segment) == true { try seal() }
        guard let number = sealed.firstIndex(where: { $0.isEdition(of: repair.segment) }) else {
            return
        }
        try abandonCompaction()
        var rebuild = SegmentRebuild(
            sealed[number],
            in: self,
            after: number > 0 ? sealed[number - 1].endOffset : .zero,
            edition: try nextEdition(),
            repair
        )
        let states = try rebuild.run()
        condemned.append(sealed[number])
        sealed.replaceSubrange(number...number, with: states)
        precondition(manifest.segments.areInOrder, "repaired segments must not overlap")
        compaction = repair.compaction ?? compaction
    }
}

/// Merges a segment's intact batches and other sources' copies into new segments (docs/design/streams.md).
///
/// Only the new files need space. A corrupt range that no copy covers splits them, and stays in the
/// manifest as a missing segment.
struct SegmentRebuild<Storage: Disk> {
    private let old: SegmentState
    private let segments: Segments<Storage>
    private let allowsMissing: Bool
    private var copies: ArraySlice<RecordCopy>
    private var output: NewEdition
    private var unwritten: [StoredBatch] = []

    /// The offset after the last batch or missing range of the output.
    private var outputEnd: Offset

    /// The offset up to which copies have replaced the old segment's contents.
    private var replacedEnd = Offset.zero

    /// `start` is the end of the preceding segment, and no file may have `edition` yet.
    init(
        _ old: SegmentState,
        in segments: Segments<Storage>,
        after start: Offset,
        edition: UInt32,
        _ repair: SegmentRepair
    ) {
        self.old = old
        self.segments = segments
        allowsMissing = repair.allowsMissing
        copies = repair.copies[...]
        output = NewEdition(number: edition)
        outputEnd = start
    }

    /// Returns the new segments, which are durable.
    mutating func run() throws(StorageError) -> [SegmentState] {
        do throws(StorageError) {
            try SegmentSalvage(reader: segments.reader, state: old).forEach {
                (piece) throws(StorageError) in
                try add(piece)
                try write()
                return true
            }
            while !copies.isEmpty { try addNextCopy() }
            try finishSegment()
            return output.finished
        } catch {
            try segments.discard(output)
            throw error
        }
    }

    private mutating func add(_ piece: SegmentSalvage<Storage>.Piece) throws(StorageError) {
        switch piece {
        case .intact(let batches):
            for batch in batches {
                while let copy = copies.first, copy.offsets.lowerBound <= batch.lastOffset {
                    try addNextCopy()
                }
                if batch.lastOffset >= replacedEnd { try add(batch) }
            }
        case .corrupt(let range): try fill(range, mayBeMissing: allowsMissing)
        // These may be the only good bytes, which a later read may return.
        case .unreadable(let range): try fill(range, mayBeMissing: false)
        }
    }

    private mutating func fill(_ range: Range<Offset>, mayBeMissing: Bool) throws(StorageError) {
        while case let start = max(range.lowerBound, replacedEnd, outputEnd),
            start < range.upperBound
        {
            let end = min(copies.first?.offsets.lowerBound ?? range.upperBound, range.upperBound)
            guard start < end else {
                try addNextCopy()
                continue
            }
            guard mayBeMissing else { throw failure("there is no copy of offset \(start)") }
            try finishSegment()
            var missing = start..<end
            if let last = output.finished.last, last.isMissing, last.endOffset == start {
                missing = output.finished.removeLast().baseOffset..<end
            }
            output.finished.append(old.missing(missing, edition: output.number))
            outputEnd = end
        }
    }

    private mutating func addNextCopy() throws(StorageError) {
        let copy = copies.removeFirst()
        for batch in copy.batches { try add(batch) }
        replacedEnd = copy.offsets.upperBound
    }

    private mutating func add(_ batch: StoredBatch) throws(StorageError) {
        guard batch.baseOffset >= outputEnd, batch.lastOffset < old.endOffset else {
            throw failure("the batch at offset \(batch.baseOffset) overlaps another")
        }
        unwritten.append(batch)
        outputEnd = batch.lastOffset.next
    }

    private mutating func write() throws(StorageError) {
        for start in stride(from: 0, to: unwritten.count, by: SegmentLimits.batchesPerWrite) {
            var segment = try segments.openSegment(of: &output, for: unwritten[start])
            try segments.put(
                unwritten[start...].prefix(SegmentLimits.batchesPerWrite),
                into: &segment
            )
            output.open = segment
        }
        unwritten = []
    }

    private mutating func finishSegment() throws(StorageError) {
        try write()
        try segments.finishSegment(of: &output)
    }

    private func failure(_ reason: String) -> StorageError {
        .damaged(path: segments.files.path(of: old), offset: 0, reason: reason)
    }
}
