public import Controller
public import RaftCore
#if MARTLET_MUTANTS
public import Streams
#endif

/// What an operator or the simulator may tune.
public struct ShardSettings: Sendable {
    /// What this node's version understands; less only where an older one is to be tested.
    public var level = FeatureLevel.newest

    /// How often a shard ticks its groups.
    public var tickNanoseconds: UInt64 = 50_000_000

    public var raft = RaftSettings()

    /// How long a request may wait; etcd's own sum of 5 s and two election timeouts.
    public var requestTimeoutTicks = 140

    /// How long a follower waits for the answer to a read round before it asks again.
    public var readRetryTicks = 10

    /// How long a snapshot transfer may stand still before it is given up.
    public var snapshotStallTicks = 100

    /// Bytes of snapshots that leave this node in a second, for all followers together.
    public var snapshotBytesPerSecond = Limits.snapshotBytesPerSecond

    /// A snapshot is taken once this many entries were applied since the last one.
    public var snapshotEntries = 200_000

    /// A snapshot is taken also once this many bytes of them were.
    public var snapshotBytes = 256 << 20

    /// What all partitions together may have of their records in memory.
    public var recordMemoryBytes = Limits.recordMemoryBytes

    /// A short flush puts off its snapshot while the node has applied less than so many times that memory
    /// since the partition's last: the journal is longer by as much, and a start reads it.
    public var snapshotAgeInRecordMemories = 2

    /// Of how many dropped groups the files are deleted before snapshots and segments have their turn again.
    public var groupsDeletedTogether = 16

    /// Bytes of cold data that are read again in a second, to find what has rotted; zero: none.
    public var scrubBytesPerSecond = Limits.scrubBytesPerSecond

    /// How long the scrubber rests once it has been through everything.
    public var scrubPauseTicks = 200

    /// How often the leader of a keyspace that has leases writes down the time.
    public var advanceTimeTicks = 100

    /// How long an append may be under way before this node hands over what it leads: a disk that
    /// hangs would hold up everybody's reads and memory.
    public var appendStallTicks = 40

    /// For how long appends may be under way here, one after the other, that the others did in a quarter
    /// of the time: then their disks are faster.
    public var appendLagTicks = 10

    /// The bytes that each keyspace may have before the alarm `NOSPACE` is raised; nil: no limit.
    public var quotaBytes: Int?

    /// What each keyspace keeps of its history; nil: all, until somebody compacts it.
    public var historyRetention: HistoryRetention?

    /// Free disk space that records may not use, in bytes; zero reserves nothing.
    public var diskReserveBytes = 0

    /// How long a full disk is left alone before the append is tried again.
    public var storageRetryTicks = 20

    #if MARTLET_MUTANTS
    public var mutant: GroupsMutant?

    /// Planted in every partition.
    public var partitionMutant: PartitionMutant?
    public var compactionMutant: CompactionMutant?
    #endif

    public init() {}
}
