public import MartletModel

/// A ListOffsets query that does not involve tiered storage.
public enum OffsetQuery: Sendable, Equatable {
    /// The log start offset (−2).
    case earliest

    /// The end offset for the isolation level (−1).
    case latest

    /// −3: the first record of those with the latest timestamp (KIP-734).
    case maxTimestamp

    /// The first record with at least this timestamp, in Unix milliseconds.
    case timestamp(Int64)
}

/// An offset and its timestamp in Unix milliseconds, or −1 if it has none.
public struct TimestampedOffset: Sendable, Equatable {
    public let offset: Offset
    public let timestamp: Int64
    public let leaderEpoch: LeaderEpoch

    public init(offset: Offset, timestamp: Int64, leaderEpoch: LeaderEpoch) {
        self.offset = offset
        self.timestamp = timestamp
        self.leaderEpoch = leaderEpoch
    }
}

public enum OffsetAnswer: Sendable, Equatable {
    case found(TimestampedOffset)

    /// No record matches.
    case none

    /// The candidate batch is compressed.
    ///
    /// The caller decompresses it and runs the search, then repeats the query after the batch if
    /// nothing matches.
    case compressed(StoredBatch, TimestampSearch)
}

/// A search for a record by its time, among those of a batch.
public struct TimestampSearch: Sendable, Equatable {
    /// The minimum timestamp, or nil to find the largest.
    var timestamp: Int64?

    /// The offsets to search.
    var offsets: Range<Offset>

    /// Searches the decompressed `payload`; nil if no decodable record matches.
    public func record(in batch: StoredBatch, payload: ByteSlice) -> TimestampedOffset? {
        guard let header = batch.header else { return nil }
        var records = RecordReader(payload, of: header)
        var found: Record?
        while let record = try? records.next(), record.offset < offsets.upperBound {
            guard record.offset >= offsets.lowerBound else { continue }
            if let timestamp {
                guard record.timestamp >= timestamp else { continue }
                found = record
                break
            }
            if found.map({ record.timestamp > $0.timestamp }) ?? true { found = record }
        }
        return found.map {
            TimestampedOffset(
                offset: $0.offset,
                timestamp: $0.timestamp,
                leaderEpoch: batch.leaderEpoch
            )
        }
    }
}

extension Partition {
    /// Answers `query` within the offsets visible under `isolation`.
    ///
    /// Timestamp searches cover only in-memory batches from `start`, which defaults to the log
    /// start.
    public func offset(
        for query: OffsetQuery,
        isolation: Isolation,
        from start: Offset? = nil
    ) -> OffsetAnswer {
        let start = max(start ?? logStartOffset, logStartOffset)
        let offsets = start..<max(start, end(for: isolation))
        switch query {
        case .earliest:
            return .found(place(logStartOffset, epochs.starts.first?.epoch ?? .none))
        case .latest: return .found(place(end(for: isolation), epochs.latest))
        case .maxTimestamp: return latestRecord(in: offsets)
        case .timestamp(let timestamp):
            let search = TimestampSearch(timestamp: timestamp, offsets: offsets)
            var from = offsets.lowerBound
            while from < offsets.upperBound,
                let batch = firstBatch(
                    notBefore: timestamp,
                    in: from..<offsets.upperBound,
                    orUnset: true
                )
            {
                let answer = answer(search, batch)
                guard case .none = answer else { return answer }
                from = batch.lastOffset.next
            }
            return .none
        }
    }

    /// Searches a batch from a segment; the caller supplies candidates in offset order.
    public func offset(
        notBefore timestamp: Int64,
        in batch: StoredBatch,
        isolation: Isolation,
        from start: Offset? = nil
    ) -> OffsetAnswer {
        let start = max(start ?? logStartOffset, logStartOffset)
        let offsets = start..<max(start, end(for: isolation))
        guard batch.lastOffset >= offsets.lowerBound, batch.baseOffset < offsets.upperBound else {
            return .none
        }
        return answer(TimestampSearch(timestamp: timestamp, offsets: offsets), batch)
    }

    /// Finds the largest timestamp, scanning a first batch that starts before the range.
    private func latestRecord(in offsets: Range<Offset>) -> OffsetAnswer {
        let search = TimestampSearch(timestamp: nil, offsets: offsets)
        var place = log.place(of: offsets.lowerBound)
        guard let first = log.batch(at: &place), first.baseOffset < offsets.lowerBound else {
            return answer(search, latestBatch(in: offsets))
        }
        let rest = min(first.lastOffset.next, offsets.upperBound)..<offsets.upperBound
        let inFirst = answer(search, first)
        guard let latest = latestBatch(in: rest) else { return inFirst }
        guard case .found(let found) = inFirst, found.timestamp >= latest.knownTimestamp else {
            return answer(search, latest)
        }
        return inFirst
    }

    private func place(_ offset: Offset, _ epoch: LeaderEpoch) -> TimestampedOffset {
        TimestampedOffset(offset: offset, timestamp: -1, leaderEpoch: epoch)
    }

    private func answer(_ search: TimestampSearch, _ batch: StoredBatch?) -> OffsetAnswer {
        guard let batch, let header = batch.header else { return .none }
        if header.attributes.timestampType == .logAppendTime {
            // All of its records have the time of the batch.
            let first = max(batch.baseOffset, search.offsets.lowerBound)
            let found = TimestampedOffset(
                offset: first,
                timestamp: batch.maxTimestamp,
                leaderEpoch: batch.leaderEpoch
            )
            return .found(found)
        }
        guard header.attributes.codec == CompressionCodec.none else {
            return .compressed(batch, search)
        }
        guard !header.isGap else { return .none }
        let payload = batch.received[RecordBatchHeader.byteCount..<batch.byteCount]
        return search.record(in: batch, payload: payload).map { .found($0) } ?? .none
    }

    /// The first batch with offsets in the range whose latest record is not earlier.
    ///
    /// With `orUnset`, a batch whose `maxTimestamp` was left unset also matches.
    private func firstBatch(
        notBefore timestamp: Int64,
        in offsets: Range<Offset>,
        orUnset: Bool = false
    ) -> StoredBatch? {
        var place = log.place(of: offsets.lowerBound)
        while place.chunk < log.chunks.count {
            let chunk = log.chunks[place.chunk]
            if chunk.firstOffset >= offsets.upperBound { return nil }
            if chunk.maxTimestamp >= timestamp || (orUnset && chunk.hasUndatedBatches) {
                for batch in chunk.batches[place.index...]
                where batch.knownTimestamp >= timestamp || (orUnset && batch.hasUnsetMaxTimestamp) {
                    return batch.baseOffset < offsets.upperBound ? batch : nil
                }
            }
            place = BatchIndex(chunk: place.chunk + 1, index: 0)
        }
        return nil
    }

    /// Returns the first batch in the range that has the largest timestamp.
    private func latestBatch(in offsets: Range<Offset>) -> StoredBatch? {
        var latest: StoredBatch?
        var from = offsets.lowerBound
        while from < offsets.upperBound {
            let timestamp = latest.map { $0.knownTimestamp &+ 1 } ?? .min
            guard let later = firstBatch(notBefore: timestamp, in: from..<offsets.upperBound) else {
                break
            }
            latest = later
            from = later.lastOffset.next
            if later.knownTimestamp == .max { break }
        }
        return latest
    }
}
