public import MartletModel

/// A topic's log compaction settings.
public struct CompactionRules: Sendable, Equatable {
    /// `min.compaction.lag.ms`: younger records stay as they are.
    public var lagMillisecondsMin: Int64

    /// `max.compaction.lag.ms`: older ones are compacted however few they are.
    public var lagMillisecondsMax: Int64

    /// `min.cleanable.dirty.ratio` in thousandths: the uncompacted share of bytes that triggers a
    /// run.
    public var dirtyPerMille: Int

    /// `delete.retention.ms`: how long tombstones remain readable.
    public var tombstoneMilliseconds: Int64

    /// Kafka's defaults.
    public init(
        lagMillisecondsMin: Int64 = 0,
        lagMillisecondsMax: Int64 = .max,
        dirtyPerMille: Int = 500,
        tombstoneMilliseconds: Int64 = 86_400_000
    ) {
        self.lagMillisecondsMin = lagMillisecondsMin
        self.lagMillisecondsMax = lagMillisecondsMax
        self.dirtyPerMille = dirtyPerMille
        self.tombstoneMilliseconds = tombstoneMilliseconds
    }

    /// Returns the next compaction's end offset, or nil if none is due.
    ///
    /// `extents` must cover the closed segments in order, and `now` is in Unix milliseconds.
    public func end(of partition: Partition, _ extents: [LogExtent], now: Int64) -> Offset? {
        // Client timestamps are arbitrary, so arithmetic on them could overflow.
        let old = extents.prefix {
            lagMillisecondsMin == 0 || $0.maxTimestamp <= now - lagMillisecondsMin
        }
        let done = partition.compaction.end
        let dirty = old.filter { $0.end > done }
        guard let last = old.last, !dirty.isEmpty else { return nil }
        let end = min(last.end, partition.compactableEnd)
        guard end > done else { return nil }
        // Measured from the first batch, so that steady writes cannot postpone compaction (KIP-354).
        let isOverdue = dirty.contains { $0.firstTimestamp < now - lagMillisecondsMax }
        let dirtyBytes = dirty.reduce(0) { $0 + $1.byteCount }
        let bytes = old.reduce(0) { $0 + $1.byteCount }
        return isOverdue || dirtyBytes * 1_000 >= bytes * dirtyPerMille ? end : nil
    }
}
