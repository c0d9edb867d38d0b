internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// A search for a record by timestamp in a snapshot of a partition; it can run on any thread.
struct TimestampLookup: Sendable {
    private let partition: Partition
    private let query: OffsetQuery
    private let isolation: Isolation

    /// A batch from disk, which is searched before the records in memory.
    private let coldBatch: StoredBatch?

    init(
        _ partition: Partition,
        _ query: OffsetQuery,
        _ isolation: Isolation,
        inCold batch: StoredBatch? = nil
    ) {
        self.partition = partition
        self.query = query
        self.isolation = isolation
        coldBatch = batch
    }

    /// Whether a batch must be decompressed for it, which takes milliseconds.
    var needsDecompression: Bool {
        switch (coldBatch, query) {
        case (let batch?, .timestamp(let timestamp)):
            answer(notBefore: timestamp, in: batch).needsDecompression
        case (let batch?, _):
            answer(notBefore: batch.maxTimestamp, in: batch).needsDecompression
                || answer(from: start).needsDecompression
        case (nil, _): answer(from: start).needsDecompression
        }
    }

    /// The record found; nil if there is none, or if it can only be after the batch from disk.
    var result: TimestampedOffset? {
        switch (coldBatch, query) {
        case (let batch?, .timestamp(let timestamp)): return record(notBefore: timestamp, in: batch)
        case (let batch?, _):
            let cold = record(notBefore: batch.maxTimestamp, in: batch)
            let warm = recordInMemory
            guard let cold, let warm, warm.timestamp > cold.timestamp else { return cold ?? warm }
            return warm
        case (nil, _): return recordInMemory
        }
    }

    /// Where a search without a result continues; nil if it has covered every visible record.
    ///
    /// A batch that an open transaction hides ends the search, because it may be visible at the next read.
    var nextOffset: Offset? {
        guard let coldBatch, coldBatch.baseOffset < partition.end(for: isolation) else {
            return nil
        }
        return coldBatch.lastOffset.next
    }

    private var start: Offset { partition.memoryStartOffset }

    private func answer(from start: Offset) -> OffsetAnswer {
        partition.offset(for: query, isolation: isolation, from: start)
    }

    private func answer(notBefore timestamp: Int64, in batch: StoredBatch) -> OffsetAnswer {
        partition.offset(notBefore: timestamp, in: batch, isolation: isolation)
    }

    /// If the exact record cannot be determined, the first of its batch, so that a consumer misses nothing.
    private var recordInMemory: TimestampedOffset? {
        var answer = answer(from: start)
        var searched = 0
        while case .compressed(let batch, let search) = answer, searched < Limits.batchesSearchedMax
        {
            let result = batch.withDecompressedPayload { payload in
                payload.map { search.record(in: batch, payload: $0) }
            }
            if let result {
                if let found = result { return found }
            } else {
                guard case .timestamp(let wanted) = query, batch.knownTimestamp < wanted else {
                    break
                }
            }
            // A miss is expected where the header did not promise a match.
            if !batch.hasUnsetMaxTimestamp { searched += 1 }
            answer = self.answer(from: batch.lastOffset.next)
        }
        return place(answer)
    }

    private func record(notBefore timestamp: Int64, in batch: StoredBatch) -> TimestampedOffset? {
        let answer = answer(notBefore: timestamp, in: batch)
        guard case .compressed(let batch, let search) = answer else { return place(answer) }
        return batch.withDecompressedPayload { payload in
            guard let payload else { return place(answer) }
            return search.record(in: batch, payload: payload)
        }
    }

    private func place(_ answer: OffsetAnswer) -> TimestampedOffset? {
        switch answer {
        case .found(let found): found
        case .none: nil
        case .compressed(let batch, _):
            TimestampedOffset(
                offset: max(batch.baseOffset, partition.logStartOffset),
                timestamp: batch.knownTimestamp,
                leaderEpoch: batch.leaderEpoch
            )
        }
    }
}

extension OffsetAnswer {
    fileprivate var needsDecompression: Bool { if case .compressed = self { true } else { false } }
}

extension Partition {
    /// Whether the query must also search the records that are only on disk.
    func isCold(_ query: OffsetQuery) -> Bool {
        switch query {
        case .earliest, .latest: false
        case .maxTimestamp, .timestamp: memoryStartOffset > logStartOffset
        }
    }
}
