extension Limits {
    /// Share sessions of a node; each shard gets an even part.
    static let shareSessionsMax = 20_000

    /// Share sessions that one connection may open on one shard, so that the connection quota bounds them.
    static let shareSessionsPerConnectionMax = 64

    /// Partitions in one share session.
    static let shareSessionPartitionsMax = 10_000

    /// Partitions from which one ShareFetch acquires records; each takes a log entry.
    static let sharePartitionsPerFetchMax = 32

    /// Bytes that a share group reads from disk at once, and keeps for its next acquisitions.
    static let shareReadBytes = 1 << 20

    /// Bytes of such reads that a shard keeps.
    public static let shareReadCacheBytesMax = 64 << 20

    /// The time between two checks for expired locks and unwritten dead letters.
    static let shareCheckNanoseconds: UInt64 = 100_000_000

    /// How long a leader keeps the cached read and other transient state of an unused share group.
    static let shareIdleNanoseconds: UInt64 = 2_000_000_000

    /// The delay before a failed initialization, dead-letter write or request to a leader is repeated.
    static let shareRetryNanoseconds: UInt64 = 250_000_000

    /// The time between two retries of a group's failing records in one partition.
    static let shareFailingRecordNanoseconds: UInt64 = 250_000_000

    /// The time between two checks for partitions in which a group has not been started.
    static let shareStartCheckNanoseconds: UInt64 = 10_000_000_000

    /// The least time between two of a shard's warnings about records that a group will never process.
    static let shareLossWarningNanoseconds: UInt64 = 10_000_000_000

    /// Attempts of an admin request at a partition without a reachable leader; they outlast an election.
    static let shareAdminAttemptsMax = 12

    /// Bytes after which a batch of dead letters ends; with its last record it may be longer.
    static let deadLetterBatchBytes = 1 << 20

    /// The largest record that is copied into its dead letter, which must fit a batch with its headers.
    static let deadLetterRecordBytesMax = 30 << 20
}
