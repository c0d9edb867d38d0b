public import MartletModel

/// The result of a retention check on one partition.
public struct RetentionDecision: Sendable, Equatable {
    /// The new log start offset; nil if no record has expired.
    public var logStart: Offset?

    /// Whether more records may have expired, which only a scan of the next segment file can tell.
    public var needsScan = false

    public init() {}
}

/// A topic's limits on the age and size of each partition.
public struct RetentionRules: Sendable, Equatable {
    /// Records before this time, in milliseconds since 1970, have expired; nil disables the limit.
    public var oldest: Int64?

    /// Extents are deleted while at least this many bytes remain; nil disables the limit.
    public var bytesMax: Int?

    public init(oldest: Int64?, bytesMax: Int?) {
        self.oldest = oldest
        self.bytesMax = bytesMax
    }

    /// Decides how far the log start moves, never past the last stable offset.
    ///
    /// `extents` cover the log from its start, in order.
    public func decide(
        for partition: Partition,
        _ extents: [LogExtent],
        policy: RollPolicy,
        arrivals: ArrivalTimes
    ) -> RetentionDecision {
        let oldest = oldest ?? .min
        let bytesMax = bytesMax ?? .max
        let arrivedEnd = arrivals.end(arrivedBefore: oldest)
        let stableEnd = partition.lastStableOffset
        var remaining = extents.reduce(0) { $0 + $1.byteCount }
        var start = partition.logStartOffset
        var decision = RetentionDecision()
        for extent in extents {
            let looksOld = extent.maxTimestamp < oldest
            let isAgeCertain =
                !extent.hasUndatedBatches || extent.end <= arrivedEnd
                || (extent.modifiedAt ?? .max) < oldest
            let hasExpired = (looksOld && isAgeCertain) || remaining - extent.byteCount >= bytesMax
            if hasExpired, extent.end <= stableEnd {
                remaining -= extent.byteCount
                start = extent.end
                continue
            }
            // Undated batches never roll an extent by time, so they expire from within it.
            if looksOld, arrivedEnd < min(extent.end, stableEnd) { start = max(start, arrivedEnd) }
            let mayExpireInPart =
                policy.isExceeded(by: extent)
                && (extent.firstTimestamp < oldest || remaining > bytesMax)
            decision.needsScan =
                extent.isUnscanned && ((looksOld && !isAgeCertain) || mayExpireInPart)
            break
        }
        if start > partition.logStartOffset { decision.logStart = start }
        return decision
    }
}
