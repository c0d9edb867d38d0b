public import MartletModel

public enum PartitionReadError: Error, Equatable, Sendable {
    /// The offset is below the log start or above the high watermark: OFFSET_OUT_OF_RANGE (1).
    case offsetOutOfRange(logStart: Offset, highWatermark: Offset)

    /// Batches before `memoryStart` must be read from segments.
    case notInMemory(memoryStart: Offset)
}

public struct PartitionRead: Sendable, Equatable {
    /// Whole batches, the first of which holds the offset asked for; none at the end.
    public let batches: [StoredBatch]
    public let byteCount: Int

    /// The transactions that a `read_committed` consumer must skip.
    public let abortedTransactions: [AbortedTransaction]
}

extension Partition {
    /// Reads whole batches, starting with the one that contains `offset`.
    ///
    /// Only the first may exceed `bytesMax` (KIP-74). With `readCommitted`, reading stops before
    /// the last stable offset.
    public func read(
        from offset: Offset,
        bytesMax: Int,
        isolation: Isolation
    ) throws(PartitionReadError) -> PartitionRead {
        guard offset >= logStartOffset, offset <= highWatermark else {
            throw .offsetOutOfRange(logStart: logStartOffset, highWatermark: highWatermark)
        }
        guard offset >= memoryStartOffset else {
            throw .notInMemory(memoryStart: memoryStartOffset)
        }
        let end = end(for: isolation)
        var place = log.place(of: offset)
        var batches: [StoredBatch] = []
        var byteCount = 0
        while let batch = log.batch(at: &place), batch.lastOffset < end {
            guard batches.isEmpty || byteCount + batch.byteCount <= bytesMax else { break }
            batches.append(batch)
            byteCount += batch.byteCount
        }
        return PartitionRead(
            batches: batches,
            byteCount: byteCount,
            abortedTransactions: aborted(in: batches, from: offset, isolation)
        )
    }

    private func aborted(
        in batches: [StoredBatch],
        from offset: Offset,
        _ isolation: Isolation
    ) -> [AbortedTransaction] {
        switch isolation {
        case .readUncommitted: []
        case .readCommitted:
            batches.last.map { abortedTransactions(in: offset..<$0.lastOffset.next) } ?? []
        }
    }
}
