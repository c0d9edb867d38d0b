public import MartletModel
public import MartletRaftCore

/// The engine's timing and thresholds.
public struct ReplicationSettings: Sendable {
    public var tickNanoseconds: UInt64 = 50_000_000
    public var raft = RaftSettings()

    /// How long a leader may delay a command to batch it with others; twice as long in a keyspace.
    ///
    /// Unless it is zero, the driver must honor `ReplicationEngine.deadline`.
    public var batchDelayNanoseconds: UInt64 = 0

    /// The elections that a shard starts at once for clients, and again in the background.
    ///
    /// Their work must take far less than an election timeout. A shard with no more groups is not paced.
    public var electionsInFlightMax = 256

    /// How long a request may wait: etcd's 5 seconds plus two election timeouts.
    public var requestTimeoutTicks = 140

    /// How long a follower waits for the answer to a read round before it asks again.
    public var readRetryTicks = 10

    /// How long a snapshot transfer may make no progress before it is abandoned.
    ///
    /// A save that takes longer is overdue, and its entries count towards `heldLogBytesMax`.
    public var snapshotStallTicks = 100

    /// A snapshot is due after this many applied entries.
    public var snapshotEntries = 200_000

    /// A snapshot is also due after this many applied bytes.
    public var snapshotBytes = 256 << 20

    /// The memory for the logs of all the shard's groups except bulk machines; nil for no limit.
    public var logBudgetBytes: Int?

    /// The node's pools, which all its shards share.
    public var pools = MemoryPools()

    /// The most that one log may hold of entries that wait for a snapshot; see `LogThrottle`.
    public var heldLogBytesMax = Int.max

    /// How long an append may take before the shard transfers its leaderships.
    public var appendStallTicks = 40

    /// How long appends may lag four times behind the other nodes' before it does so.
    public var appendLagTicks = 10

    /// The positive rate of a node's appends from which their lag, or late ticks, are put down to load.
    ///
    /// Above it, small batches stay in the journal too.
    public var loadedBytesPerSecond = 8 << 20

    /// The delay before a write is retried on a full disk.
    public var storageRetryTicks = 20

    /// Returns a payload's CRC-32C if it can be derived without reading all of it.
    public var knownChecksum: @Sendable (ByteSlice) -> UInt32? = { _ in nil }

    public init() {}
}
