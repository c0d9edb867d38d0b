internal import MartletStreams

/// The thresholds for flushing, sealing and compacting segments.
public struct SegmentSettings: Sendable {
    /// Kafka's `segment.bytes`; a larger batch has a segment of its own.
    public var segmentBytes = SegmentLimits.segmentBytes

    /// Kafka's `segment.ms`, measured by record timestamps.
    public var segmentMilliseconds: Int64 = 7 * 86_400_000

    /// The most unflushed bytes that stay in the snapshot instead of going to a segment.
    public var restBytesMax = SegmentLimits.restBytesMax

    /// The bytes read per compaction step, which bounds the delay for other disk work.
    public var bytesCompactedAtOnce = SegmentLimits.bytesCompactedAtOnce

    /// The most keys that one pass of a compaction collects, and the pool that it reserves them from.
    public var compactedKeysMax = StreamLimits.keysCompactedMax
    public var compactionPool = MemoryPools().requests

    /// The most partitions whose active segment stays open between flushes.
    public var filesOpenMax = SegmentLimits.filesOpenMax

    public init() {}
}
