public import MartletModel

extension PartitionObserver {
    /// Checks the answer to a search for the first record with at least the timestamp `wanted`.
    ///
    /// `visible` are the offsets that were in the log and readable during the whole search.
    public func checkLookup(
        of wanted: Int64,
        found: (offset: Offset, timestamp: Int64)?,
        visible: Range<Offset>,
        _ bounds: CompactionBounds = .none
    ) throws(Violation) {
        let answer = "a search of \(name) for \(wanted) finds \(found.map { "\($0)" } ?? "nothing")"
        if let found, found.timestamp < wanted || !holds(found.timestamp, at: found.offset) {
            throw Violation(.timestampLookup, "\(answer), which is no such record")
        }
        let end = found?.offset ?? visible.upperBound
        if let missed = firstRecord(notBefore: wanted, from: visible.lowerBound, to: end, bounds) {
            throw Violation(.timestampLookup, "\(answer), and skips \(missed)")
        }
    }

    /// Checks that the records in `deleted` are older than `oldest`, or were compacted away.
    public func checkExpiry(
        of deleted: Range<Offset>,
        oldest: Int64,
        _ bounds: CompactionBounds = .none
    ) throws(Violation) {
        let (start, end) = (deleted.lowerBound, deleted.upperBound)
        if let young = firstRecord(notBefore: oldest, from: start, to: end, bounds) {
            throw Violation(.retention, "\(name) deletes \(young), which is not before \(oldest)")
        }
    }

    /// The timestamps of markers are not observed, so any counts as right.
    private func holds(_ timestamp: Int64, at offset: Offset) -> Bool {
        guard let batch = batch(holding: offset) else { return false }
        if case .marker = batch.content { return true }
        return batch.records.contains { $0.offset == offset && $0.timestamp == timestamp }
    }

    /// Ignores the records that a compaction may have removed.
    private func firstRecord(
        notBefore timestamp: Int64,
        from start: Offset,
        to end: Offset,
        _ bounds: CompactionBounds
    ) -> ObservedRecord? {
        guard start < end, let first = index(holding: start) else { return nil }
        for batch in batches[first...].prefix(while: { $0.baseOffset < end }) {
            for record in batch.records
            where record.timestamp >= timestamp && (start..<end).contains(record.offset) {
                if (try? checkGone(record, of: batch, bounds)) == nil { return record }
            }
        }
        return nil
    }
}
