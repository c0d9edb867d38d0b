public import MartletModel

/// Consecutive batches that retention and compaction treat as a unit, like a Kafka segment.
public struct LogExtent: Sendable, Equatable {
    /// The offset after the last record.
    public var end: Offset
    public var byteCount: Int

    /// The largest known record timestamp, in milliseconds since 1970; negative if there is none.
    public var maxTimestamp: Int64

    /// The timestamp of the first batch.
    public var firstTimestamp: Int64

    /// Whether the extent may hold batches whose age `maxTimestamp` does not cover.
    public var hasUndatedBatches: Bool

    /// The modification time of the segment file, if known.
    ///
    /// No record arrived later.
    public var modifiedAt: Int64?

    /// Whether only the manifest describes the extent, so that reading the file would tell more.
    public var isUnscanned = false

    public init(
        end: Offset,
        byteCount: Int,
        maxTimestamp: Int64,
        firstTimestamp: Int64? = nil,
        hasUndatedBatches: Bool = false
    ) {
        self.end = end
        self.byteCount = byteCount
        self.maxTimestamp = maxTimestamp
        self.firstTimestamp = firstTimestamp ?? maxTimestamp
        self.hasUndatedBatches = hasUndatedBatches
    }
}

extension Partition {
    /// Returns the batches in memory from `start` on: one extent per chunk, split as `policy` requires.
    public func extents(
        from start: Offset = .zero,
        policy: RollPolicy = RollPolicy()
    ) -> [LogExtent] {
        let start = max(start, logStartOffset)
        var extents: [LogExtent] = []
        for chunk in log.chunks[log.place(of: start).chunk...] {
            let whole = LogExtent(
                end: chunk.lastOffset.next,
                byteCount: chunk.byteCount,
                maxTimestamp: chunk.maxTimestamp,
                firstTimestamp: chunk.batches.first?.knownTimestamp,
                hasUndatedBatches: chunk.hasUndatedBatches
            )
            guard chunk.firstOffset < start || policy.isExceeded(by: whole) else {
                extents.append(whole)
                continue
            }
            var parts: [LogExtent] = []
            for batch in chunk.batches[chunk.index(of: start)...] {
                policy.append(batch, to: &parts)
            }
            extents += parts
        }
        return extents
    }
}
