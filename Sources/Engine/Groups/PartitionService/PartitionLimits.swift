/// The limits of a shard's partitions.
///
/// Durations assume the default tick of 50 ms.
enum PartitionLimits {
    /// The size from which a batch's checksum is reused for the journal and for frames.
    static let knownChecksumBytesMin = 4 << 10

    /// The unsynced bytes beyond which `Durability.replicated` waits for the disks: about 10 ms of writing.
    static let unsyncedBytesMax = 4 << 20

    /// The multiple of the record memory beyond which producers are rejected.
    static let recordMemoryExcess = 2

    /// From this many partitions with records in memory on, flushes are short: by default a megabyte.
    static let recordHoldersMany = 128

    /// How long flushed records stay in the `RecordCache`: a minute, which outlasts a rebalance or a restart.
    static let recordCacheTicks = 1_200

    /// A smaller flush may go without a snapshot; beside a larger one, a snapshot costs little.
    static let shortFlushBytes = 1 << 20

    /// How long after the last flush without a snapshot the owed snapshots are taken: 10 seconds.
    static let ticksUntilOwedSnapshots = 200

    /// Records that stay in snapshots instead of segments may take the record memory divided by this.
    static let recordRestsShare = 8

    /// The delay after a failed compaction, which could fill the disk each time: a minute.
    static let ticksUntilCompactionRetry = 1_200

    /// The batches in one answer to a peer that repairs its segments, unless a single one is larger.
    static let copyBytesMax = 1 << 20

    /// The copies that one attempt at a repair holds in memory; a larger repair takes several.
    ///
    /// A segment that lacks a file is repaired in one attempt.
    static let repairBytesMax = 16 << 20

    /// The election timeouts after which a repair that did not succeed is tried again.
    static let electionsBetweenRepairs = 2

    /// The attempts at a repair after which the segment is read again.
    static let repairsBetweenInspections = 15

    /// Unknown producers that are expected to resend a batch; beyond it, all are rejected once more.
    static let rejectedProducersMax = 100_000

    /// How long they are remembered: a minute, far more than clients wait between retries.
    static let rejectedProducerTicks = 1_200

    /// The least time that a producer's reservation lasts: 15 minutes, the default limit of a transaction.
    static let reservationTicks: UInt64 = 18_000

    /// The latest entries that are searched for a new producer's first batch.
    static let entriesSearchedForProducerMax = 256

    /// The interval between attempts to free disk space.
    static let ticksBetweenReclaims: UInt64 = 10

    /// The interval between the snapshots that return what keyspaces and coordinators have deleted.
    static let ticksBetweenShrinks: UInt64 = 100

    /// A smaller snapshot is not worth writing again for what it may have lost.
    static let shrunkSnapshotBytesMin = 32 << 10

    /// Smaller writes to keyspaces and coordinators are charged to the disk reserve together.
    static let unchargedBytesMax = 64 << 10

    /// A service's writes up to this size need no disk space, because its deletions are puts too.
    static let serviceWriteBytesMax = 4 << 10

    /// With more free space than this many reserves, pending writes are estimated instead of counted.
    static let reservesOfAmpleDisk = 16

    /// The sleeping replicas whose pending writes are counted again in one tick.
    static let replicasSummedPerTick = 256

    /// Journal growth of the reserve divided by this justifies an early snapshot.
    static let reclaimsPerReserve = 16

    /// Well above the time between a turn's readings of the monotonic clock and the wall clock.
    static let clockDriftMillisecondsMax: UInt64 = 250
}
