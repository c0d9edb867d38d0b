public import MartletModel
public import MartletStreams

/// Every batch that one source has in a range of offsets.
///
/// A batch has the same bytes on all replicas, wherever their segments end, until compaction changes it.
public struct RecordCopy: Sendable, Equatable {
    public private(set) var offsets: Range<Offset>

    /// In offset order; compaction and imports leave gaps.
    public private(set) var batches: [StoredBatch]

    /// How far the source had compacted them; nil if that is unknown.
    public var compaction: Compaction?

    /// How the batches' transactions ended; nil if the source has no partition state to tell.
    public var outcomes: TransactionOutcomes?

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

    /// The parts before and from the first batch that begins at or after `offset`.
    func split(at offset: Offset) -> [RecordCopy] {
        guard let index = batches.firstIndex(where: { $0.baseOffset >= offset }), index > 0 else {
            return [self]
        }
        var (head, tail) = (self, self)
        (head.batches, tail.batches) = (Array(batches[..<index]), Array(batches[index...]))
        let middle = max(offset, batches[index - 1].lastOffset.next)
        (head.offsets, tail.offsets) = (offsets.lowerBound..<middle, middle..<offsets.upperBound)
        return [head, tail]
    }

    /// Removes the aborted batches that `receiver` has compacted away, and would take for committed.
    public mutating func removeAborts(forgottenBy receiver: Partition) {
        guard let outcomes else { return }
        let forgotten = Set(outcomes.aborted)
            .subtracting(TransactionOutcomes(of: self, in: receiver).aborted)
        batches.removeAll {
            $0.baseOffset < receiver.compaction.end && forgotten.contains($0.baseOffset)
        }
    }

    /// Whether segments that are compacted as far as `own` can take this copy, after `removeAborts`.
    ///
    /// `target` is the compaction that their partition's log asks for.
    public func verdict(joining own: Compaction, target: Compaction) -> CopyVerdict {
        // An earlier repair may have set `own` back, so aborts may be forgotten up to the target.
        let undecided = outcomes?.stableEnd ?? (compaction == nil ? .zero : nil)
        if let undecided, hasTransactionalRecords(from: undecided, before: target.end) {
            return .notYet
        }
        guard !isExact(for: own) else { return .usable }
        guard let theirs = compaction, theirs.precedes(target) else { return .notYet }
        if own.precedes(theirs) {
            let removedEnd = min(theirs.tombstonesEnd, offsets.upperBound)
            return removedEnd <= max(offsets.lowerBound, own.end)
                ? .usable : .needsEarlierRecords(theirs)
        }
        let start = max(offsets.lowerBound, theirs.end)
        // A compaction keeps its last record even if that is aborted.
        guard theirs.precedes(own), own.tombstonesEnd <= start,
            outcomes != nil || !hasTransactionalRecords(from: start + -1, before: target.end)
        else { return .notYet }
        return start < own.end ? .needsAnotherCompaction(from: start) : .usable
    }

    private func hasTransactionalRecords(from start: Offset, before end: Offset) -> Bool {
        batches.contains {
            $0.lastOffset >= start && $0.baseOffset < end && $0.transactionalProducer != nil
        }
    }

    /// Whether segments that are compacted as far as `own` would hold exactly these batches.
    private func isExact(for own: Compaction) -> Bool {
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
    fileprivate func precedes(_ other: Compaction) -> Bool {
        end <= other.end && tombstonesEnd <= other.tombstonesEnd
    }
}

/// Whether another source's batches can replace this replica's, given how far each has compacted.
///
/// A replica cannot compact past damage, so its peers get ahead of it, and their copies lack records.
/// That is harmless for a record that a later one supersedes. It is not for a tombstone or an abort
/// marker, as long as this replica still has the older records that it cancels.
public enum CopyVerdict: Sendable, Equatable {
    case usable

    /// It is usable, but has records from this offset on that this replica had removed.
    case needsAnotherCompaction(from: Offset)

    /// The source is too far behind this replica, or ahead of the log that it has applied.
    case notYet

    /// It is usable only after all earlier records have been replaced too.
    case needsEarlierRecords(Compaction)
}

/// A source's answer to a request for a range of offsets.
public enum CopyAnswer: Sendable, Equatable {
    /// A part of the range, from its start on.
    case copy(RecordCopy)

    /// The source has no intact records from the start of the range up to this offset.
    case absent(until: Offset)

    /// The source cannot tell now.
    case unknown

    /// Adds the transactions' outcomes to a copy; `source` is the state that matches its batches.
    public func withOutcomes(in source: Partition) -> CopyAnswer {
        guard case .copy(var copy) = self else { return self }
        copy.outcomes = TransactionOutcomes(of: copy, in: source)
        return .copy(copy)
    }
}

extension Partition {
    /// Returns the start of `offsets` if memory still has it; `compaction` is that of the segments.
    public func copy(of offsets: Range<Offset>, bytesMax: Int, compaction: Compaction) -> CopyAnswer
    {
        let start = max(memoryStartOffset, logStartOffset)
        guard offsets.lowerBound >= start else { return .absent(until: start) }
        let found = try? read(
            from: offsets.lowerBound,
            bytesMax: bytesMax,
            isolation: .readUncommitted
        )
        guard let run = found?.batches, !run.isEmpty else {
            return .absent(until: offsets.upperBound)
        }
        return .copy(RecordCopy(of: offsets, from: run, compaction: compaction))
    }
}
