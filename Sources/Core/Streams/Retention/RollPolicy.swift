public import MartletModel

/// The largest size and time span of a segment, the unit in which records expire.
public struct RollPolicy: Sendable, Equatable {
    /// `segment.bytes`.
    ///
    /// A larger batch forms a segment of its own.
    public var bytes: Int

    /// `segment.ms`, measured between batch timestamps.
    public var milliseconds: Int64

    /// The defaults are Kafka's.
    public init(bytes: Int = 1 << 30, milliseconds: Int64 = 604_800_000) {
        self.bytes = bytes
        self.milliseconds = milliseconds
    }

    /// Whether batches with these timestamps are too far apart for one segment.
    public func isExceeded(from first: Int64, to last: Int64) -> Bool {
        let (end, overflow) = first.addingReportingOverflow(milliseconds)
        return !overflow && last >= end
    }

    func isExceeded(by extent: LogExtent) -> Bool {
        extent.byteCount > bytes || isExceeded(from: extent.firstTimestamp, to: extent.maxTimestamp)
    }

    /// Returns the end of the last closed segment of a log that starts with `extents`, or nil if none is.
    ///
    /// As in Kafka, a segment closes when the next batches do not fit into it. With a time limit below the
    /// default, it also closes once a batch of time `now` would not fit. A negative first timestamp stands
    /// for undated batches that arrived before the time limit.
    public func closedEnd(of extents: some Sequence<LogExtent>, now: Int64) -> Offset? {
        var end: Offset?
        var active: LogExtent?
        for extent in extents {
            if var grown = active {
                grown.byteCount += extent.byteCount
                grown.maxTimestamp = max(grown.maxTimestamp, extent.maxTimestamp)
                if isExceeded(by: grown) { (end, grown) = (grown.end, extent) }
                grown.end = extent.end
                active = grown
            } else {
                active = extent
            }
        }
        guard let active else { return nil }
        let rollsWhenIdle = milliseconds < RollPolicy().milliseconds || active.firstTimestamp < 0
        let isOld = rollsWhenIdle && isExceeded(from: active.firstTimestamp, to: now)
        return isOld || isExceeded(by: active) ? active.end : end
    }

    /// Adds `batch` to the last of `extents`, or starts a new extent where Kafka would roll a segment.
    public func append(_ batch: StoredBatch, to extents: inout [LogExtent]) {
        if var last = extents.last {
            last.end = batch.lastOffset.next
            last.byteCount += batch.byteCount
            last.maxTimestamp = max(last.maxTimestamp, batch.knownTimestamp)
            if batch.isUndated { last.hasUndatedBatches = true }
            guard isExceeded(by: last) else { return extents[extents.count - 1] = last }
        }
        extents.append(
            LogExtent(
                end: batch.lastOffset.next,
                byteCount: batch.byteCount,
                maxTimestamp: batch.knownTimestamp,
                hasUndatedBatches: batch.isUndated
            )
        )
    }
}
