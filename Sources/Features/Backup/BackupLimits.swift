/// The sizes and counts that bound a backup's memory and duration.
public enum BackupLimits {
    /// A chunk ends with the first batch that reaches this size.
    public static let chunkBytes = 8 << 20

    /// The same for a large keyspace's versions and for a catalog, of which a job holds about seven copies.
    static let runBytes = 2 << 20

    /// The objects of one backup, whose list is kept in memory; full chunks make that 8 TB.
    static let objectsMax = 1_000_000

    /// What an object takes in the catalogs and manifests of a backup and its parent.
    static let objectEntryBytes = 1 << 10

    /// The size of a stored object, which must be readable in one request.
    static let objectBytesMax = 256 << 20

    /// Partitions that are copied at once, and uploads in progress, on a node with enough memory.
    public static let parallelTransfers = 4

    /// What one transfer holds: a chunk, the next one with its copies for encryption, and records under way.
    public static let transferBytes = 6 * chunkBytes

    /// Chunks of one partition or keyspace that are downloaded before they are needed.
    static let readAhead = 2

    /// The bytes that one fetch asks for.
    public static let fetchBytes: Int32 = 4 << 20

    /// Small chunks at the end of a partition; beyond this the next backup merges them.
    static let smallChunksMax = 16

    /// How long new backups share a keyspace's chunk that holds versions which were compacted away.
    static let partialChunkMilliseconds: Int64 = 7 * 24 * 3_600_000

    /// Damaged objects that an error names.
    static let reportedObjectsMax = 5

    /// Failed backups of one cluster whose uploads are kept for the next one.
    public static let unfinishedMax: Int = 8

    /// Ended jobs whose results can still be read.
    public static let endedJobsMax = 32

    /// How often a lease is renewed, and the age at which its holder counts as failed.
    static let leaseRenewal = Duration.seconds(60)
    static let leaseMilliseconds: Int64 = 15 * 60 * 1_000
}
