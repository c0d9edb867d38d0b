internal import MartletFormats

/// The limits of this module, each with its reason.
enum MirrorLimits {
    /// Record bytes that all partitions together may have fetched and not yet written.
    static let recordBytesMax = 64 << 20

    /// A partition's fetch size, which grows while it is behind.
    ///
    /// The largest is 100 MB/s at 80 ms.
    static let fetchBytes = (256 << 10)...(8 << 20)

    /// Fetches after which a partition returns its memory, so that others get a turn.
    static let fetchesPerTurn = 8

    /// The memory that opening a partition is charged, which limits how many open at once.
    static let openingBytes = 2 << 20

    /// Gap batches that are skipped when looking for a copy's last record.
    static let trailingGapsSearchedMax = 16

    /// The uncompressed size of a batch that is written with transactions, unless the topic's is lower.
    static let translatedBatchBytes = 512 << 10

    /// Runs in an offset map, which must fit into the 4,096 bytes of an offset's metadata.
    static let offsetRunsMax = 56

    /// Groups, leases, keyspaces or partitions that are handled at once.
    static let concurrentCallsMax = 16

    /// Partitions of the store whose snapshots are sent at once.
    static let concurrentSnapshotsMax: Int = 4

    /// Topics in one DescribeConfigs request, and partitions in one request that sets offsets.
    static let itemsPerRequestMax = 500

    /// Watched bytes of one keyspace above which its watch is closed until they are written.
    static let watchedBytesMax = 16 << 20

    /// Operations in each list of a two-level transaction; etcd allows 128 for both levels together.
    static let operationsPerList = 64

    /// Operations in a transaction, leaving two places in its outer list for the mirror's own keys.
    static let operationsPerTxn = (operationsPerList - 2) * operationsPerList

    /// Bytes after which no further revision joins a transaction; etcd's default limit is 1.5 MiB.
    static let txnBytesWanted = 1 << 20

    /// The keys in a page of a full copy, which adapts to about `pageBytesWanted`.
    static let pageKeys = 1...4_000
    static let pageBytesWanted = 2 << 20

    /// Lease TTLs that are cached for each keyspace.
    static let cachedLeasesMax = 100_000

    /// The longest key that a checkpoint stores to recognize its source's history.
    static let probeKeyBytesMax = 512

    /// Bytes of a mirror's patterns that are stored in the 4,096 bytes of an offset's metadata.
    static let storedSelectionBytesMax = 1_500

    /// The pause after which a partition's logs are compared again; no source is rolled back faster.
    static let unverifiedPauseMax = Duration.milliseconds(500)

    /// The age in milliseconds at which a report mentions that a mirror's status is old.
    static let statusMillisecondsMax: Int64 = 60_000

    /// How often an idle keyspace's copy is confirmed: three times in `statusMillisecondsMax`.
    static let confirmationInterval = Duration.seconds(20)

    /// The shortest time without news of a source partition that counts as a pause in copying.
    static let lapseMillisecondsMin: Int64 = 5_000

    /// Characters of a problem that are stored on the target.
    static let storedProblemLengthMax = 500

    /// The refresh intervals between the checks that log in anew, which would otherwise fill audit logs.
    static let refreshesPerCheck: Int = 6

    /// The limits of Martlet's Redis port, against which a snapshot is checked.
    static let redisDatabases: Int64 = 16
    static let redisNameBytesMax: Int = 65_535
    static let redisValueBytesMax: Int = 16 << 20
    static let redisReplyBytesMax: Int = 128 << 20

    /// The commands and bytes after which a batch is sent; a script runs as many well within its time.
    static let redisBatchCommands: Int = 1_000
    static let redisBatchBytes: Int = 1 << 20

    /// The arguments of a command that a script runs; Lua's stack holds 8,000 values.
    static let scriptArgumentsMax: Int = 7_000

    /// The largest string that Redis takes, and far more elements than any setting packs into one.
    static let rdbValue = RDBLimits(bytes: 512 << 20, elements: 1 << 24)

    /// The part of a large key that is read at a time.
    static let rdbPiece = RDBLimits(bytes: redisBatchBytes, elements: 8_192)

    /// How long the half-built key of an interrupted load stays; longer than a batch may take.
    static let stagingMilliseconds: Int = 600_000

    /// The pending entries of a stream that one `RESTORE` writes within the limits of a transaction.
    static let restoredDeliveriesMax: Int = 100_000
}
