/// When segments are written and sealed.
public struct SegmentSettings: Sendable, Equatable {
    /// Kafka's `segment.bytes`; a larger batch has a segment of its own.
    public var segmentBytes = Limits.segmentBytes

    /// Kafka's `segment.ms`, by the records' own time: a week.
    public var segmentMilliseconds: Int64 = 7 * 86_400_000

    /// What a partition may have behind its segments before it is written there.
    public var restBytesMax = Limits.restBytesMax

    /// What is read of them at a time while they are compacted, as others wait for the disk.
    public var bytesCompactedAtOnce = Limits.bytesCompactedAtOnce

    /// Partitions whose last segment is kept open to be written to; of others it is opened anew.
    public var filesOpenMax = Limits.filesOpenMax

    public init() {}
}
