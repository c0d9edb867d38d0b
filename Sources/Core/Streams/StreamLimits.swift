public enum StreamLimits {
    /// The batches per producer whose retries get their original offsets: Kafka's
    /// NUM_BATCHES_TO_RETAIN, the clients' in-flight limit.
    static let batchesKeptPerProducer = 5

    /// The maximum batches per chunk, which bounds copy-on-write at 48 bytes per batch.
    static let batchesPerChunkMax = 256

    /// The size at which a chunk is closed; small, because memory is freed in whole chunks.
    static let chunkBytesWanted = 256 << 10

    /// The minimum number of dropped chunks before their array slots are reclaimed.
    static let chunksForgottenMin = 32

    /// The maximum producers per partition, at about 200 bytes each.
    static let producersMax = 100_000

    /// The memory that is counted for a producer, with its retained batches.
    static let producerBytes = 256

    /// The memory that is counted for an aborted transaction, with the spare capacity of its list.
    static let abortedTransactionBytes = 48

    /// The memory that is counted for a share group's progress, with its ID and a few ranges.
    static let shareGroupBytes = 512

    /// The memory that is counted for a range of a share group's unfinished records, with its lock.
    static let shareRangeBytes = 128

    /// The average bucket size at which the producer table doubles.
    static let producersPerBucket = 16

    /// The idle time after which a full table may evict a producer; well above
    /// `delivery.timeout.ms` (two minutes).
    public static let producerIdleMillisecondsMin: Int64 = 15 * 60_000

    /// Kafka's `producer.id.expiration.ms`: a day.
    public static let producerExpirationMillisecondsDefault: Int64 = 86_400_000

    /// The group time between scans for expired producers.
    static let producerSweepMilliseconds: Int64 = 10 * 60_000

    /// Transactions open at once in a partition.
    static let transactionsOpenMax = 10_000

    /// Aborted transactions that a partition remembers until its log start passes them; 32 bytes
    /// each.
    static let transactionsAbortedMax = 1_000_000

    /// How often an idle partition records its time within `delete.retention.ms`.
    static let timeRecordsPerTombstoneRetention: Int64 = 8

    /// The maximum compactions whose tombstone retention is tracked separately.
    static let compactionMarksMax = 1_000

    /// The keys per compaction pass, at up to 100 bytes each; more keys need further passes.
    public static let keysCompactedMax = 1 << 20

    /// The maximum leader epochs retained; at the limit, the older half is dropped.
    static let leaderEpochsMax = 100_000

    /// The arrival time of records without timestamps is overestimated by at most one part in this many
    /// of the oldest one's age.
    ///
    /// A year of continuous writes then needs about 2,000 checkpoints.
    static let arrivalTimeResolution: Int64 = 100

    /// Bytes of batches after which a snapshot's chunk ends; with the last batch it may be longer.
    static let snapshotChunkBytesWanted = 1 << 20

    /// Producers, epochs or aborted transactions in one chunk of a snapshot.
    static let snapshotItemsPerChunk = 8_192

    /// The largest accepted group time in milliseconds, low enough that sums cannot overflow.
    static let groupTimeMax: Int64 = 1 << 53
}
