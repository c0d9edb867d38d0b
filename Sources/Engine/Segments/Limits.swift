/// The limits of segments, each with its reason.
public enum Limits {
    /// Bytes after which a segment is sealed: a segment is what retention deletes, and what a start
    /// reads through if it was the last.
    public static let segmentBytes = 64 << 20

    /// A topic's roll policy seals a file only once it has this size or spans this time, because each
    /// file costs several syncs on a thread that all partitions share.
    ///
    /// Retention still follows the policy.
    static let rolledBytesMin = 1 << 20
    static let rolledMillisecondsMin: Int64 = 3_600_000

    /// Files of one partition above which only `segmentBytes` seals a file, well below `segmentsMax`.
    static let rolledSegmentsMax = 10_000

    /// Extents after which a retention scan stops at the next block; the result stays in memory.
    static let extentsPerScanMax = 256

    /// Segments of a partition; 6 TiB at the usual size.
    static let segmentsMax = 100_000

    /// Bytes after which a block of the index ends: what is read to find one batch in it.
    ///
    /// Part of the format, as a segment's checksum is one of its blocks' checksums.
    static let blockBytes = 64 << 10

    /// Batches written by one call: their stamps and payloads are two slices each.
    static let batchesPerWrite = 512

    /// Bytes of batches that are written and synced at once: the journal's syncs wait behind each such
    /// piece, and larger ones reach the disk no sooner.
    static let bytesFlushedAtOnce = 1 << 20

    /// Bytes of segments that a compaction reads at once: some tenths of a second, in which a
    /// shard's other partitions wait for their snapshots.
    public static let bytesCompactedAtOnce = 32 << 20

    /// Bytes read at once where a segment is read through.
    static let bytesScannedAtOnce = 1 << 20

    /// Bytes read at once where they are only checked.
    static let bytesCheckedAtOnce = 64 << 10

    /// Records are copied to the socket if they are fewer bytes than this, not left in their file: that
    /// costs less.
    static let bytesLeftMin = 16 << 10

    /// Segments that are kept open between two flushes: with more partitions, each flush opens its file anew.
    static let filesOpenMax = 4_096

    /// Indexes of sealed segments kept in memory for readers, some 36 KiB each.
    static let indexesCachedMax = 256

    /// Bytes that a partition may have behind its segments before they are written there: until then
    /// they are in the snapshot, so that a partition with little in it needs no segment.
    static let restBytesMax = 4 << 10
}
