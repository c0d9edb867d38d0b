public import MartletModel

/// Whether a partition takes imported batches or produced ones.
///
/// It never takes both at once.
public enum PartitionImportState: Sendable, Equatable {
    /// An import can begin while the partition has never had a record.
    case unused

    /// Producers are refused. Gaps get `timestamp`, that of the last imported batch, or −1 without one.
    case active(timestamp: Int64)

    /// Imports are refused.
    case finished

    public var isActive: Bool { if case .active = self { true } else { false } }
}

extension Partition {
    /// Applies an import command; the result's `lastOffset.next` is the partition's end offset.
    ///
    /// A write must start at or before the end offset, and what lies before that is skipped. Repeated,
    /// overlapping and reordered writes therefore cannot duplicate or omit a record.
    public mutating func apply(
        importing command: ImportCommand,
        epoch: LeaderEpoch,
        at time: GroupTime
    ) -> Result<Appended, PartitionRefusal> {
        advance(to: time)
        let isOrdinary = imports == .unused && highWatermark > .zero
        switch command {
        case .begin(let logStart):
            guard !isOrdinary, imports != .finished else { return .failure(.importFinished) }
            if imports == .unused { imports = .active(timestamp: -1) }
            if highWatermark == .zero { (logStartOffset, highWatermark) = (logStart, logStart) }
        case .write(let offsets, let batches):
            guard !isOrdinary, imports != .finished else { return .failure(.importFinished) }
            guard case .active(let timestamp) = imports, offsets.lowerBound <= highWatermark else {
                return .failure(.importOutOfOrder)
            }
            return store(batches, before: offsets.upperBound, after: timestamp, epoch: epoch)
        case .finish: if !isOrdinary { imports = .finished }
        }
        return .success(imported(since: highWatermark, isUndated: false))
    }

    /// The gap is undated, so retention keeps it, and the positions in it, for a whole period.
    mutating func skip(to end: Offset, epoch: LeaderEpoch) -> Result<Appended, PartitionRefusal> {
        guard !imports.isActive else { return .failure(.readOnly) }
        let start = highWatermark
        fillGap(before: end, timestamp: -1, epoch: epoch)
        let gap: Range<Offset> = start..<highWatermark
        for group in shareGroupIDs { shares[group]?.skip(gap) }
        return .success(imported(since: start, isUndated: true))
    }

    private mutating func store(
        _ batches: [RecordBatch],
        before end: Offset,
        after previousTimestamp: Int64,
        epoch: LeaderEpoch
    ) -> Result<Appended, PartitionRefusal> {
        let start = highWatermark
        let new = batches.drop { $0.endOffset <= start }
        guard new.first.map({ $0.header.baseOffset >= start }) ?? true else {
            return .failure(.importOutOfOrder)
        }
        var timestamp = previousTimestamp
        if timestamp < 0, let first = new.first {
            timestamp = max(first.header.maxTimestamp, 0) - 1
        }
        var isUndated = timestamp < 0
        for batch in new {
            fillGap(before: batch.header.baseOffset, timestamp: timestamp, epoch: epoch)
            append(StoredBatch(batch, at: batch.header.baseOffset, epoch: epoch))
            timestamp = max(batch.header.maxTimestamp, -1)
            if timestamp < 0 { isUndated = true }
        }
        fillGap(before: end, timestamp: timestamp, epoch: epoch)
        imports = .active(timestamp: timestamp)
        return .success(imported(since: start, isUndated: isUndated && highWatermark > start))
    }

    /// Stores a gap as batches, so that an uncompacted log stays contiguous and consumers reach its end.
    ///
    /// A jump would take too many, so it has one at each end, like a range that compaction has emptied.
    private mutating func fillGap(before end: Offset, timestamp: Int64, epoch: LeaderEpoch) {
        let isJump = end - highWatermark > RecordLimits.importedOffsetsMax
        if isJump {
            for offset in [highWatermark, end + -1] {
                append(StoredBatch(Self.gap(delta: 0, timestamp), at: offset, epoch: epoch))
            }
        }
        while highWatermark < end {
            let delta = Int32(clamping: end.number - highWatermark.number - 1)
            append(StoredBatch(Self.gap(delta: delta, timestamp), at: highWatermark, epoch: epoch))
        }
    }

    private static func gap(delta: Int32, _ timestamp: Int64) -> RecordBatch {
        guard let gap = RecordBatch(gapWithLastOffsetDelta: delta, timestamp: timestamp) else {
            preconditionFailure("a gap batch does not decode")
        }
        return gap
    }

    /// Only the sign of `maxTimestamp` is used, by retention.
    private func imported(since start: Offset, isUndated: Bool) -> Appended {
        Appended(
            baseOffset: start,
            lastOffset: Offset(highWatermark.number - 1),
            maxTimestamp: isUndated ? -1 : 0,
            isDuplicate: start == highWatermark
        )
    }
}

extension PartitionImportState {
    /// Writes nothing for `unused`, so that other partitions' snapshots keep their format.
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .unused: break
        case .active(let timestamp):
            writer.byte(1)
            writer.integer(timestamp)
        case .finished: writer.byte(2)
        }
    }

    /// Reads the end of a snapshot's header chunk.
    init(_ reader: inout ByteReader) throws(DecodeError) {
        guard !reader.isAtEnd else {
            self = .unused
            return
        }
        switch try reader.byte() {
        case 1: self = .active(timestamp: try reader.integer())
        case 2: self = .finished
        case let number: throw .malformed("unknown import state \(number)")
        }
    }
}
