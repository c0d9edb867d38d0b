public import MartletBytes
internal import MartletModel

/// What a compaction leaves of a batch.
public enum CompactedBatch: Sendable, Equatable {
    case whole
    case nothing

    /// Some records; `StoredBatch.keeping` makes a batch of them.
    case part(KeptRecords)
}

/// Records of a batch, as they were in it.
public struct KeptRecords: Sendable, Equatable {
    /// Not compressed.
    public internal(set) var payload: ByteSlice
    var count: Int32
    var maxTimestamp: Int64
}

/// Decides what stays of a partition's batches: the last record of each key, at its own offset.
///
/// The record before the compaction's end stays whatever it is: it may be the log's last, by which
/// readers come to its end. The next compaction looks at it again.
///
/// All batches go through it twice, in their order, with their records decompressed: from where the
/// last compaction ended, to `learn` their keys; then from the first on, to hear what is `left` of each.
/// Keys that are not among those learned have their last record in what was compacted before.
///
/// A batch whose records do not decode stays as it is, and says nothing of keys. Records without a key,
/// from before the topic was compacted, go. What is known of producers is in the partition's snapshot,
/// so no batch need stay for its sequence, as in Kafka.
public struct Compactor: Sendable {
    /// What will be done when it is through; less than was wanted if there are too many keys.
    public private(set) var compaction: Compaction

    private let keysMax: Int
    private var latest = KeyOffsets()

    /// By producer, then offset.
    private var aborted: [AbortedTransaction] = []

    /// `partition` is the copy that the segments hold as much of as it has.
    public init(_ partition: Partition, keysMax: Int = Limits.keysCompactedMax) {
        self.init(partition.compaction, keysMax: keysMax)
        use(aborted: partition.aborted.list)
    }

    /// Starts a compaction of remote segments, each of which lists its own aborted transactions.
    public init(_ compaction: Compaction, keysMax: Int = Limits.keysCompactedMax) {
        self.keysMax = keysMax
        self.compaction = compaction
    }

    /// Sets the aborted transactions that overlap the next batches.
    public mutating func use(aborted list: [AbortedTransaction]) {
        aborted = list.sorted {
            ($0.producerID, $0.lastOffset) < ($1.producerID, $1.lastOffset)
        }
    }

    /// Notes the keys of a batch; false if no further one is wanted.
    public mutating func learn(_ batch: StoredBatch, payload: ByteSlice?) -> Bool {
        guard batch.baseOffset < compaction.end else { return false }
        guard latest.count < keysMax else {
            // The rest is for the next time.
            compaction.end = batch.baseOffset
            compaction.tombstonesEnd = min(compaction.tombstonesEnd, compaction.end)
            return false
        }
        guard let header = batch.header, !header.attributes.isControl,
            let records = Self.records(in: payload, of: header)
        else { return true }
        for (record, _) in records where record.offset < compaction.end {
            guard let key = record.key, counts(record, header) else { continue }
            latest.note(key, at: record.offset)
        }
        return true
    }

    private func counts(_ record: Record, _ header: RecordBatchHeader) -> Bool {
        !isAborted(header, record.offset)
    }

    /// What stays of a batch, whose records are `payload` when decompressed, nil if they cannot be.
    public func left(of batch: StoredBatch, payload: ByteSlice?) -> CompactedBatch {
        guard batch.baseOffset < compaction.end, let header = batch.header else { return .whole }
        guard !header.attributes.isControl else {
            return stays(markerAt: batch.lastOffset) ? .whole : .nothing
        }
        guard let payload, let records = Self.records(in: payload, of: header) else {
            return .whole
        }
        var kept = records.filter { stays($0.record, header) }
        // An imported batch may have no record at its last offset, and the log must still reach its end.
        if kept.isEmpty, batch.lastOffset.next >= compaction.end { kept = records.suffix(1) }
        guard kept.count < records.count else { return .whole }
        guard let first = kept.first else { return .nothing }
        var writer = ByteWriter()
        var latest = first.record.timestamp
        for (record, bytes) in kept {
            writer.slice(payload[bytes])
            latest = max(latest, record.timestamp)
        }
        return .part(
            KeptRecords(payload: writer.slice, count: Int32(kept.count), maxTimestamp: latest)
        )
    }

    private func stays(_ record: Record, _ header: RecordBatchHeader) -> Bool {
        guard record.offset < compaction.end, !isLast(record.offset) else { return true }
        guard let key = record.key, !isAborted(header, record.offset) else { return false }
        guard record.value != nil || record.offset >= tombstonesEnd else { return false }
        return latest[key].map { $0 <= record.offset } ?? true
    }

    private func stays(markerAt offset: Offset) -> Bool {
        offset >= compaction.tombstonesEnd || isLast(offset)
    }

    private var tombstonesEnd: Offset {
        compaction.tombstonesEnd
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

    /// Of an array that is in order.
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

    /// All records, each with its place in the payload; nil if one does not decode.
    private static func records(
        in payload: ByteSlice?,
        of header: RecordBatchHeader
    ) -> [(record: Record, bytes: Range<Int>)]? {
        guard let payload else { return nil }
        var reader = RecordReader(payload, of: header)
        var records: [(record: Record, bytes: Range<Int>)] = []
        do throws(DecodeError) {
            var start = 0
            while let record = try reader.next() {
                records.append((record, start..<reader.position))
                start = reader.position
            }
            return records
        } catch {
            return nil
        }
    }
}

extension StoredBatch {
    /// This batch with some of its records, each at its own offset; `payload` is what they are when
    /// they are compressed as they were.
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
