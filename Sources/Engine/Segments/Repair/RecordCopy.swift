public import MartletBytes
public import MartletModel
public import MartletStreams

/// Every batch that one source has in a range of offsets.
///
/// A batch has the same bytes on all replicas, wherever their segments end, until compaction changes it.
public struct RecordCopy: Sendable, Equatable {
    public let offsets: Range<Offset>

    /// In offset order; compaction and imports leave gaps.
    public let batches: [StoredBatch]

    /// How far the source had compacted them; nil if that is unknown.
    public let compaction: Compaction?

    public init(offsets: Range<Offset>, batches: [StoredBatch], compaction: Compaction?) {
        self.offsets = offsets
        self.batches = batches
        self.compaction = compaction
    }

    /// Copies the batches that end within `offsets`, from a run that starts at its lower bound.
    public init(of offsets: Range<Offset>, from run: [StoredBatch], compaction: Compaction?) {
        let batches = Array(run.prefix { $0.lastOffset < offsets.upperBound })
        let last = batches.count == run.count ? batches.last : nil
        let end = last?.lastOffset.next ?? offsets.upperBound
        self.init(offsets: offsets.lowerBound..<end, batches: batches, compaction: compaction)
    }

    /// Parses and verifies stamped batches; the first may begin before `offsets`.
    public init?(offsets: Range<Offset>, stamped bytes: ByteSlice, compaction: Compaction?) {
        self.init(offsets: offsets, batches: StoredBatch.all(in: bytes), compaction: compaction)
        guard byteCount == bytes.count, batches.areSound(within: .zero..<offsets.upperBound),
            batches.first.map({ $0.lastOffset >= offsets.lowerBound }) ?? true
        else { return nil }
    }

    public var byteCount: Int { batches.reduce(0) { $0 + $1.byteCount } }

    /// Appends the batches as a segment or a consumer has them.
    public func writeBatches(to writer: inout ByteWriter) {
        for batch in batches {
            batch.encodeStamp(into: &writer)
            writer.slice(batch.unstamped)
        }
    }

    /// How far segments that are compacted up to `own` count as compacted once they hold this copy.
    ///
    /// A less compacted copy brings superseded records back, so that part is compacted again. The
    /// result is nil if the copy could bring back a deleted or an aborted record, or if it may lack
    /// the tombstone or the abort marker of a record that those segments still have.
    public func compaction(afterJoining own: Compaction) -> Compaction? {
        guard !isExact(for: own) else { return own }
        guard let theirs = compaction else { return nil }
        if own.precedes(theirs) {
            let removedEnd = min(theirs.tombstonesEnd, offsets.upperBound)
            return removedEnd <= max(offsets.lowerBound, own.end) ? own : nil
        }
        let start = max(offsets.lowerBound, theirs.end)
        let mayBeAborted = batches.contains {
            $0.lastOffset >= start && $0.header?.attributes.isTransactional != false
        }
        guard theirs.precedes(own), own.tombstonesEnd <= start, !mayBeAborted else { return nil }
        return Compaction(end: min(own.end, start), tombstonesEnd: own.tombstonesEnd)
    }

    /// Whether segments that are compacted as far as `own` would hold exactly these batches.
    public func isExact(for own: Compaction) -> Bool {
        guard compaction != own else { return true }
        guard offsets.lowerBound >= own.end else { return false }
        return compaction.map { offsets.lowerBound >= $0.end } == true || hasEveryOffset
    }

    private var hasEveryOffset: Bool {
        var next = offsets.lowerBound
        for batch in batches {
            guard batch.baseOffset <= next, batch.header?.recordCount == batch.lastOffsetDelta + 1
            else { return false }
            next = batch.lastOffset.next
        }
        return next == offsets.upperBound
    }
}

extension Compaction {
    /// Whether `other` has removed at least as much.
    public func precedes(_ other: Compaction) -> Bool {
        end <= other.end && tombstonesEnd <= other.tombstonesEnd
    }
}

/// A source's answer to a request for a range of offsets.
public enum CopyAnswer: Sendable, Equatable {
    /// A part of the range, from its start on.
    case copy(RecordCopy)

    /// The source has no intact records from the start of the range up to this offset.
    case absent(until: Offset)

    /// The source cannot tell now.
    case unknown
}
