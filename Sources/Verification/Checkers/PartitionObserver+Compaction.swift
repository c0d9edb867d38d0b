public import MartletModel

/// How far a partition may have been compacted by now, as those say who asked for it.
public struct CompactionBounds: Sendable, Equatable {
    /// Before it a record goes whose key has a later one.
    public var end: Offset

    /// Before it tombstones and markers go, too: they were to be seen for long enough.
    public var tombstonesEnd: Offset

    /// Nothing was compacted.
    public static let none = CompactionBounds(end: .zero, tombstonesEnd: .zero)

    public init(end: Offset, tombstonesEnd: Offset) {
        self.end = end
        self.tombstonesEnd = tombstonesEnd
    }
}

// What readers are given, and what not.
extension PartitionObserver {
    /// A reader who asked for `offset` was given the batches; all that is missing among them must have
    /// been compacted, and is counted.
    @discardableResult
    public func checkRead(
        _ batches: [ObservedBatch],
        for offset: Offset,
        _ bounds: CompactionBounds = .none
    ) throws(Violation) -> Int {
        var next = offset
        var gone: [ObservedRecord] = []
        var goneCount = 0
        for batch in batches {
            guard batch.lastOffset >= next else {
                throw Violation(
                    .readStability,
                    "who reads \(name) from \(next) on is given \(batch.baseOffset) to "
                        + "\(batch.lastOffset)"
                )
            }
            guard let place = index(holding: batch.baseOffset),
                batch.isLeft(of: self.batches[place])
            else {
                throw Violation(
                    .readStability,
                    "\(batch) was read from \(name), and is not its log's"
                )
            }
            let missing = try self.missing(from: next, before: place, bounds)
            let kept = batch.records.map(\.offset)
            let cut = self.batches[place].records.filter {
                $0.offset >= next && !kept.contains($0.offset)
            }
            for record in cut { try checkGone(record, of: self.batches[place], bounds) }
            gone += missing.records + cut
            goneCount += missing.count + cut.count
            next = batch.lastOffset.next
        }
        try checkDeletions(gone, batches, bounds)
        return goneCount
    }

    /// Whole batches that a reader was not given, from `offset` on.
    private func missing(
        from offset: Offset,
        before place: Int,
        _ bounds: CompactionBounds
    ) throws(Violation) -> (records: [ObservedRecord], count: Int) {
        guard batches[place].baseOffset > offset, let first = index(holding: offset) else {
            return ([], 0)
        }
        var gone: [ObservedRecord] = []
        for batch in batches[first..<place] {
            if case .marker = batch.content {
                guard batch.baseOffset < bounds.tombstonesEnd else {
                    throw missing("a marker", at: batch.baseOffset, bounds)
                }
            }
            guard batch.lastOffset < bounds.end else {
                throw missing("a batch", at: batch.lastOffset, bounds)
            }
            let records = batch.records.filter { $0.offset >= offset }
            for record in records { try checkGone(record, of: batch, bounds) }
            gone += records
        }
        return (gone, place - first)
    }

    private func missing(
        _ what: String,
        at offset: Offset,
        _ bounds: CompactionBounds
    ) -> Violation {
        Violation(
            offset < bounds.end ? .latestValue : .readStability,
            "who reads \(name) misses \(what) at \(offset); it may be compacted before "
                + "\(bounds.end), and deletions go before \(bounds.tombstonesEnd)"
        )
    }

    /// Whoever reads misses nothing by what is gone: it was aborted, or its key has a later value, or
    /// was deleted long enough ago.
    func checkGone(
        _ record: ObservedRecord,
        of batch: ObservedBatch,
        _ bounds: CompactionBounds
    ) throws(Violation) {
        guard record.offset < bounds.end else {
            throw missing("a record", at: record.offset, bounds)
        }
        guard record.key != nil, !isAborted(batch), !isSuperseded(record, bounds),
            !(record.isTombstone && record.offset < bounds.tombstonesEnd)
        else { return }
        let what = record.isTombstone ? "a key's deletion" : "a key's last value"
        throw missing(what, at: record.offset, bounds)
    }

    /// Whether a compaction may have seen a later record of the key that was not aborted.
    private func isSuperseded(_ record: ObservedRecord, _ bounds: CompactionBounds) -> Bool {
        guard let key = record.key else { return false }
        return places[key, default: []].reversed().contains { later in
            later > record.offset && later < bounds.end
                && batch(holding: later).map { !isAborted($0) } ?? false
        }
    }

    /// If a key's last record is a removed tombstone, its values must have been removed too.
    ///
    /// A superseded tombstone can be removed locally while an older value is in the object store.
    private func checkDeletions(
        _ gone: [ObservedRecord],
        _ batches: [ObservedBatch],
        _ bounds: CompactionBounds
    ) throws(Violation) {
        for tombstone in gone where tombstone.isTombstone && !isSuperseded(tombstone, bounds) {
            guard let whole = batch(holding: tombstone.offset), !isAborted(whole) else { continue }
            let left = batches.lazy.filter { !self.isAborted($0) }.flatMap(\.records)
                .first { $0.key == tombstone.key && $0.offset < tombstone.offset }
            guard let left else { continue }
            throw Violation(
                .latestValue,
                "\(name) has a key's value at \(left.offset) again, which was deleted at "
                    + "\(tombstone.offset)"
            )
        }
    }

    public func isAborted(_ batch: ObservedBatch) -> Bool {
        guard case .records(let source, _, isTransactional: true) = batch.content else {
            return false
        }
        return verdict(on: source) == false
    }
}
