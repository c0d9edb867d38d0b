public import MartletModel

/// The part of a batch that survives compaction.
public enum CompactedBatch: Sendable, Equatable {
    case whole
    case nothing

    /// Some records; `StoredBatch.keeping` makes a batch of them.
    case part(KeptRecords)
}

/// A batch's surviving records in their original encoding.
public struct KeptRecords: Sendable, Equatable {
    /// The uncompressed record bytes.
    public internal(set) var payload: ByteSlice
    var count: Int32
    var maxTimestamp: Int64
}

/// Selects the records that survive compaction: each key's latest, at its original offset.
///
/// The caller makes two passes over decompressed batches in offset order: `learn` from the end of
/// the previous compaction, then `left` from the log start.
///
/// The record just before the compaction's end is always kept, so that consumers can reach the log
/// end; the next compaction reconsiders it. Undecodable batches are kept and contribute no keys.
/// Records without a key are dropped. Producer state lives in the partition's snapshot, so no batch
/// is kept for its sequence number.
public struct Compactor: Sendable {
    /// The effective target, which is lowered if the key limit is reached.
    public private(set) var compaction: Compaction

    private let keysMax: Int
    private let previousEnd: Offset
    private var latest = KeyOffsets()

    /// The aborted transactions, sorted by producer ID and marker offset.
    private var aborted: [AbortedTransaction] = []

    /// Starts a local compaction; `partition` must be the state that matches the segments.
    public init(_ partition: Partition, keysMax: Int = StreamLimits.keysCompactedMax) {
        self.init(partition.compaction, after: .zero, keysMax: keysMax)
        use(aborted: partition.aborted.list)
    }

    /// Starts a compaction of remote segments, each of which lists its own aborted transactions.
    ///
    /// The key limit applies only past `previousEnd`, so that a compaction advances even if the batch that
    /// it learns again fills the limit.
    public init(_ compaction: Compaction, after previousEnd: Offset, keysMax: Int) {
        self.keysMax = keysMax
        self.previousEnd = previousEnd
        self.compaction = compaction
    }

    /// Sets the aborted transactions that overlap the next batches.
    public mutating func use(aborted list: [AbortedTransaction]) {
        aborted = list.sorted {
            ($0.producerID, $0.lastOffset) < ($1.producerID, $1.lastOffset)
        }
    }

    /// Records a batch's keys; false means that the first pass is complete.
    public mutating func learn(_ batch: StoredBatch, payload: ByteSlice?) -> Bool {
        guard batch.baseOffset < compaction.end else { return false }
        guard latest.count < keysMax || batch.baseOffset <= previousEnd else {
            // The rest is for the next time.
            compaction.end = batch.baseOffset
            compaction.tombstonesEnd = min(compaction.tombstonesEnd, compaction.end)
            return false
        }
        guard let header = batch.header, !header.attributes.isControl, let payload,
            Self.scan(payload, of: header, { _, _ in })
        else { return true }
        _ = Self.scan(payload, of: header) { record, _ in
            guard record.offset < compaction.end, let key = record.key,
                !isAborted(header, record.offset)
            else { return }
            latest.note(key, at: record.offset)
        }
        return true
    }

    /// Compacts one batch; `payload` is its decompressed records, or nil if decompression failed.
    public func left(of batch: StoredBatch, payload: ByteSlice?) -> CompactedBatch {
        guard batch.baseOffset < compaction.end, let header = batch.header else { return .whole }
        guard !header.attributes.isControl else {
            return stays(markerAt: batch.lastOffset) ? .whole : .nothing
        }
        guard let payload else { return .whole }
        var selection = RecordSelection(of: payload)
        let isValid = Self.scan(payload, of: header) {
            selection.add($0, at: $1, isKept: stays($0, header))
        }
        guard isValid else { return .whole }
        // An imported batch may have no record at its last offset, and the log must still reach its end.
        if batch.lastOffset.next >= compaction.end { selection.keepLastIfEmpty() }
        guard selection.omitsRecords else { return .whole }
        return selection.kept.map { .part($0) } ?? .nothing
    }

    /// Returns a batch's records from `start` on, and at least its last; nil if that removes none.
    public static func records(
        of batch: StoredBatch,
        from start: Offset,
        payload: ByteSlice?
    ) -> KeptRecords? {
        guard let header = batch.header, !header.attributes.isControl, let payload else {
            return nil
        }
        var selection = RecordSelection(of: payload)
        let isValid = scan(payload, of: header) {
            selection.add($0, at: $1, isKept: $0.offset >= start)
        }
        selection.keepLastIfEmpty()
        return isValid && selection.omitsRecords ? selection.kept : nil
    }

    private func stays(_ record: Record, _ header: RecordBatchHeader) -> Bool {
        guard record.offset < compaction.end, !isLast(record.offset) else { return true }
        guard let key = record.key, !isAborted(header, record.offset) else { return false }
        guard record.value != nil || record.offset >= compaction.tombstonesEnd else { return false }
        return latest[key].map { $0 <= record.offset } ?? true
    }

    private func stays(markerAt offset: Offset) -> Bool {
        offset >= compaction.tombstonesEnd || isLast(offset)
    }

    private func isLast(_ offset: Offset) -> Bool {
        offset.next == compaction.end
    }

    private func isAborted(_ header: RecordBatchHeader, _ offset: Offset) -> Bool {
        guard header.attributes.isTransactional else { return false }
        let index = Self.firstIndex(in: aborted) {
            ($0.producerID, $0.lastOffset) >= (header.producerID, offset)
        }
        return index < aborted.count && aborted[index].producerID == header.producerID
            && aborted[index].firstOffset <= offset
    }

    /// Returns the first matching index by binary search; all matches must follow all non-matches.
    private static func firstIndex<Element>(
        in array: [Element],
        where isBehind: (Element) -> Bool
    ) -> Int {
        var low = 0
        var high = array.count
        while low < high {
            let middle = (low + high) / 2
            if isBehind(array[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Visits each record with its byte range; false if one is malformed.
    private static func scan(
        _ payload: ByteSlice,
        of header: RecordBatchHeader,
        _ body: (Record, Range<Int>) -> Void
    ) -> Bool {
        var reader = RecordReader(payload, of: header)
        do throws(DecodeError) {
            var start = 0
            while let record = try reader.next() {
                body(record, start..<reader.position)
                start = reader.position
            }
            return true
        } catch {
            return false
        }
    }
}

extension StoredBatch {
    /// Rebuilds the batch from `records`; `payload` must be compressed with the batch's codec.
    public func keeping(
        _ records: KeptRecords,
        payload: ByteSlice
    ) throws(BatchError) -> StoredBatch {
        guard var header else { throw .corrupt }
        header.recordCount = records.count
        // If only records without timestamps are left, retention goes by the batch's original age.
        if header.attributes.timestampType == .createTime, records.maxTimestamp >= 0 {
            header.maxTimestamp = records.maxTimestamp
        }
        return try StoredBatch(stamped: header.batch(holding: payload))
    }
}
