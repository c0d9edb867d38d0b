internal import MartletModel
internal import MartletStreams

/// Holds retention and compaction back to the pace of Kafka's check intervals.
///
/// Applications rely on that pace: a record with an old timestamp, for example, can be read until the next
/// retention check. Topics with short limits are exempt, unless the cluster has set the interval.
struct CleanupPace {
    private struct Age {
        /// The records before this offset have been in the log for a whole retention check interval.
        var settled = Offset.zero

        /// The next value of `settled`, and when it was the high watermark.
        var next: (end: Offset, since: Instant)?
    }

    /// The longest `retention.ms`, `segment.ms` or `max.compaction.lag.ms` that counts as short.
    private static let shortMilliseconds: Int64 = 3_600_000

    private var ages: [GroupID: Age] = [:]
    private var retentionNanoseconds: UInt64 = 0
    private var exemptsShortLimits = (retention: true, compaction: true)
    private var lastCleanerRun = Instant.zero
    private var isCleanerDue = false

    /// Starts a check of all partitions.
    mutating func beginCheck(under settings: ClusterSettings, at now: Instant) {
        retentionNanoseconds = settings.nanoseconds(.retentionCheckInterval)
        exemptsShortLimits = (
            settings[stored: .retentionCheckInterval] == nil,
            settings[stored: .cleanerBackoff] == nil
        )
        isCleanerDue = now >= lastCleanerRun + settings.nanoseconds(.cleanerBackoff)
        if isCleanerDue { lastCleanerRun = now }
    }

    /// Followers call this too, so that a change of leader does not postpone retention.
    mutating func note(highWatermark: Offset, of group: GroupID, at now: Instant) {
        var age = ages[group] ?? Age()
        guard highWatermark > age.settled else { return }
        if let next = age.next, now >= next.since + retentionNanoseconds {
            age = Age(settled: next.end)
        }
        if age.next == nil, highWatermark > age.settled { age.next = (highWatermark, now) }
        ages[group] = age
    }

    mutating func forget(_ groups: [GroupID]) { for group in groups { ages[group] = nil } }

    /// The offset from which retention must not delete yet.
    func retentionEnd(of group: GroupID, _ topic: TopicSettings) -> Offset {
        let isShort =
            topic.retentionMilliseconds ?? .max <= Self.shortMilliseconds
            || topic.retentionBytes != nil
        return isShort && exemptsShortLimits.retention
            ? Offset(.max) : ages[group]?.settled ?? .zero
    }

    /// Whether the current check may compact the topic.
    func allowsCompaction(_ topic: TopicSettings) -> Bool {
        let roll = topic.rollPolicy
        let isShort = roll.milliseconds <= Self.shortMilliseconds || roll.bytes < RollPolicy().bytes
        return isCleanerDue || isShort && exemptsShortLimits.compaction
    }
}
