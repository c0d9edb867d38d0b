internal import MartletStorage

/// The defaults of `ShardSettings`, and the limits of a shard's storage threads.
public enum ShardLimits {
    public static let commandBytesMax = ReplicationLimits.commandBytesMax
    public static let snapshotChunkBytes = ReplicationLimits.snapshotChunkBytes

    /// Journal files (1 GiB) beyond which snapshots are taken although none is due.
    ///
    /// Thousands of groups can fill a disk together before any one has logged enough.
    static let journalFilesUnreleasedMax = 16

    /// Outgoing snapshots whose manifests are cached, at about 40 KiB each.
    static let bundlesMax = 1_024

    /// The snapshot bytes that a node sends per second: half of 1 Gbit/s, which leaves the rest to the voters.
    public static let snapshotBytesPerSecond = 64 << 20

    /// The cold data that a node verifies per second: 64 GiB in five hours.
    public static let scrubBytesPerSecond = 4 << 20

    /// The longest wait for a start's first erasure pass, which lets replicas catch up first.
    static let firstErasureNanoseconds: UInt64 = 900_000_000_000

    /// Each start without a complete pass halves that wait, down to about a minute.
    static let firstErasureHalvingsMax = 4

    /// The replicas that take snapshots for an erasure pass at the same time.
    static let groupsErasedTogether = 32

    /// The least time that an erasure pass waits for a replica or the journal.
    static let erasureStepTicksMin = 50

    /// The records of a keyspace in one snapshot chunk.
    public static let snapshotRecordsPerChunk = 512

    /// The bytes of keys and values after which a chunk ends; its last value may make it longer.
    static let snapshotChunkBytesWanted = 1 << 20

    /// The bytes of a saved keyspace that are read at once to verify it.
    static let fileBytesReadAtOnce = 1 << 20

    /// The leases in one snapshot chunk, at 24 bytes each.
    static let snapshotLeasesPerChunk = 32_768

    /// The memory for a node's records: the tails that consumers read, and what is not in segments yet.
    public static let recordMemoryBytes = 128 << 20

    /// The least that a node may be given: a few batches.
    public static let recordMemoryBytesMin = 8 << 20

    /// The most: more than any machine has, and little enough that its multiples do not overflow.
    public static let recordMemoryBytesMax = 1 << 50

    /// How often an unreadable segment is read again, a second apart, before it counts as damaged.
    static let failedReadsRepeatedMax = 3

    /// Partitions that are saved or dropped together; each has two files open meanwhile.
    static let snapshotsSavedTogetherMax = 128

    /// The bytes of records after which no further partition joins them, as all are freed at the end.
    static let recordBytesSavedTogether = 32 << 20
}
