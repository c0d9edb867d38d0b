public import MartletGroups
public import MartletStreams

/// A node's object store and its limits for tiering.
public struct TieringSettings: Sendable {
    /// The cluster setting for the grace period of unreferenced objects, in milliseconds.
    public static let deletionDelaySetting = "remote.storage.delete.delay.ms"
    public static let defaultDeletionDelay: Int64 = 86_400_000

    public var store: any RemoteStore

    /// False for the default directory, which only this node can read.
    public var isStoreShared = true

    /// Whether this node encrypts what it uploads; it can read encrypted segments regardless.
    public var encrypts = false

    /// The current key for manifests, without which a node that `encrypts` does no tiering.
    public var manifestKey: @Sendable () -> ManifestKey? = { nil }

    /// The grace period, unless the cluster setting gives one.
    public var deletionDelayMilliseconds = defaultDeletionDelay

    /// The memory for downloaded blocks and indexes, which the shards divide.
    public var cacheBytes = 64 << 20

    /// The least that one shard gets of it: an index and a few blocks.
    public var shardCacheBytesMin = 8 << 20

    /// The most keys that one pass of a compaction collects.
    public var compactedKeysMax = StreamLimits.keysCompactedMax

    /// The unit of checksums, encryption, downloads and the cache.
    public var blockBytes = 2 << 20

    /// The size of one object.
    public var partBytes = 8 << 20

    /// The range to which a topic's `segment.bytes` is limited for remote segments.
    public var segmentBytes = (1 << 20)...(64 << 20)

    /// The segments of one partition above which small neighbours are merged.
    public var unmergedSegmentsMax = 256

    /// The time between two checks that all nodes share the store.
    public var probeNanoseconds: UInt64 = 60_000_000_000

    /// The time between two searches for orphans, which grows while nothing happens.
    public var sweepNanoseconds: ClosedRange<UInt64> = 30_000_000_000...3_600_000_000_000

    /// Logs a warning; the messages contain no secret.
    public var warn: @Sendable (String) -> Void = { _ in }

    /// Called for every read of a missing or damaged object, while warnings are rate-limited.
    public var noteDamage: @Sendable (_ reason: String, DamagedRecords?) -> Void = { _, _ in }

    /// Called when a damaged segment has been replaced.
    public var noteRepair: @Sendable () -> Void = {}

    public init(store: any RemoteStore) { self.store = store }

    /// What one job holds: a part, its copy while it grows, and another that is being uploaded.
    var uploadBytes: Int { TieringLimits.partsPerUpload * partBytes }

    /// Shrinks the parts, down to one block, so that the jobs of a shard hold at most `byteCount` bytes.
    public mutating func limitUploads(to byteCount: Int) {
        let bytesMax = byteCount / (TieringLimits.jobsMax * TieringLimits.partsPerUpload)
        partBytes = max(blockBytes, min(partBytes, bytesMax))
    }
}

/// What a topic's settings ask of tiering.
public struct TieringPolicy: Sendable, Equatable {
    /// What happens to the topic's records.
    public enum Mode: Sendable {
        /// Records are uploaded, and local copies are deleted by the local limits.
        case copy

        /// Uploaded records stay readable and expire, but nothing else changes.
        case readOnly

        /// Uploaded records are deleted.
        case discard
    }

    public var mode = Mode.readOnly

    /// The age in milliseconds after which uploaded records leave the disks; nil is no limit.
    public var localMilliseconds: Int64?

    /// The size of a replica above which uploaded records leave the disks; nil is no limit.
    public var localBytes: Int?

    /// `segment.bytes` and `segment.ms`.
    public var roll = RollPolicy()

    /// Nil unless the topic is compacted.
    public var compaction: CompactionRules?

    public init() {}
}

/// The fixed limits of tiering.
enum TieringLimits {
    /// Uploads, rewrites and sweeps that one shard runs at a time.
    static let jobsMax = 2

    /// The copies of a part that a job may hold.
    static let partsPerUpload = 3

    /// How long a job repeats one step, and the range within which its pauses double.
    static let retryNanoseconds: UInt64 = 300_000_000_000
    static let pauseNanoseconds: ClosedRange<UInt64> = 100_000_000...10_000_000_000

    /// Segments that are looked up in the store and then dropped from the disks in one step.
    static let segmentsTrimmedMax = 64

    /// Small segments that one merge joins.
    static let segmentsMergedMax = 8

    /// Blocks that are downloaded ahead of a consumer.
    static let readAheadBlocks = 4

    /// Reads that may wait for the store on one shard; further ones are refused.
    static let waitingReadsMax = 4_096

    /// How long a fetch waits for a download, and so delays its other partitions.
    static let fetchWaitNanoseconds: UInt64 = 500_000_000

    /// How long a timestamp lookup waits, and after how long a download counts as failing.
    static let stallNanoseconds: UInt64 = 10_000_000_000

    /// The time after which an unread cache entry may make room for read-ahead.
    static let cacheIdleNanoseconds: UInt64 = 10_000_000_000

    /// The least that a cache entry is charged, which bounds their number.
    static let cacheEntryBytesMin = 16 << 10

    /// The least time between two warnings of one shard.
    static let warningNanoseconds: UInt64 = 30_000_000_000
}
