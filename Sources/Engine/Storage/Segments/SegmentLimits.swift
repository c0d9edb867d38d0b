public enum SegmentLimits {
    /// The size at which a segment is sealed; retention frees disk space in whole segments.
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

    /// The most segments in a partition, about 6 TiB at the default size.
    static let segmentsMax = 100_000

    /// The size at which an index block ends; a lookup reads one block.
    ///
    /// This is part of the file format, because a segment's checksum is computed from its blocks'.
    static let blockBytes = 64 << 10

    /// The most batches in one vectored write, at two slices each (stamp and payload).
    static let batchesPerWrite = 512

    /// The bytes written between syncs; more would delay the journal without improving throughput.
    static let bytesFlushedAtOnce = 1 << 20

    /// The bytes read per compaction step, which delays the shard's snapshots by tenths of a
    /// second.
    public static let bytesCompactedAtOnce = 32 << 20

    /// The most that is read of a reference file, far above the 480 KiB of a full segment.
    static let referenceFileBytesMax = 64 << 20

    /// The read size for scanning a whole segment.
    static let bytesScannedAtOnce = 1 << 20

    /// The fetches that are read ahead: with two, the disk stays busy while the next one is verified.
    static let fetchesReadAhead = 2

    /// The most that is read ahead for one partition, because starting the reads delays the response.
    static let readAheadBytesMax = 4 << 20

    /// The failed reads after which a block counts as unreadable.
    static let salvageReadAttempts = 3

    /// The smallest range sent directly from its file; copying is cheaper below this size.
    static let bytesLeftMin = 16 << 10

    /// The most segment files kept open between flushes; others are reopened for each flush.
    static let filesOpenMax = 4_096

    /// The most indexes of sealed segments cached for readers, at about 36 KiB each.
    static let indexesCachedMax = 256

    /// The most unflushed bytes stored in the snapshot, so that a small partition needs no segment.
    static let restBytesMax = 4 << 10
}
