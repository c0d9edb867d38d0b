public import MartletController
public import MartletStorage

/// What an operator or the simulator may tune.
///
/// The members of `ReplicationSettings` can be used directly.
@dynamicMemberLookup
public struct ShardSettings: Sendable {
    public var replication = ReplicationSettings()

    /// State machines beyond the built-in ones; all nodes of a cluster must have the same.
    public var machines: [MachineRegistration] = []

    /// What this node's version understands; less only where an older one is to be tested.
    public var level = FeatureLevel.newest

    /// Bytes of snapshots that leave this node in a second, for all followers together.
    public var snapshotBytesPerSecond = ShardLimits.snapshotBytesPerSecond

    /// What all partitions together may have of their records in memory.
    public var recordMemoryBytes = ShardLimits.recordMemoryBytes

    /// See `PartitionSettings.recordCacheBytes`.
    public var recordCacheBytes = 0

    /// See `PartitionStateMemory`; only for a node whose `NodeResources` are made from these settings.
    public var partitionStateBytes = Int.max

    /// A short flush puts off its snapshot while the node has applied less than so many times that memory
    /// since the partition's last: the journal is longer by as much, and a start reads it.
    public var snapshotAgeInRecordMemories = 2

    /// See `PartitionSettings.referencedBytesMin`.
    public var referencedBytesMin: Int?

    /// Of how many dropped groups the files are deleted before snapshots and segments have their turn again.
    public var groupsDeletedTogether = 16

    /// Bytes of cold data that are read again in a second, to find silent corruption; zero: none.
    public var scrubBytesPerSecond = ShardLimits.scrubBytesPerSecond

    /// How long the scrubber rests once it has been through everything.
    public var scrubPauseTicks = 200

    /// The time within which deleted data leaves all files; nil runs no erasure passes.
    public var eraseAfterTicks: Int?

    /// The consecutive starts before this one in which the shard completed no erasure pass.
    public var startsWithoutErasure = 0

    /// The most lease time that a change of leader or a restart may lose.
    public var advanceTimeTicks = 100

    /// The bytes that each keyspace may have before the alarm `NOSPACE` is raised; nil: no limit.
    public var quotaBytes: Int?

    /// What each keyspace keeps of its history; nil: all, until somebody compacts it.
    public var historyRetention: HistoryRetention?

    public var values = ValueSettings()

    /// Free disk space that records may not use, in bytes; zero reserves nothing.
    public var diskReserveBytes = 0

    public init() { replication.knownChecksum = { CommandHeader.knownChecksum(of: $0) } }

    public subscript<Value>(dynamicMember path: WritableKeyPath<ReplicationSettings, Value>)
        -> Value
    {
        get { replication[keyPath: path] }
        set { replication[keyPath: path] = newValue }
    }

    /// The free bytes below which the disk must reject writes to segment files.
    public static func segmentFloorBytes(reserveBytes: Int) -> Int {
        PartitionSettings.segmentFloorBytes(reserveBytes: reserveBytes)
    }

    var keyspaces: KeyspaceSettings {
        var settings = KeyspaceSettings(
            quotaBytes: quotaBytes,
            historyRetention: historyRetention,
            advanceTimeTicks: advanceTimeTicks
        )
        settings.values = values
        return settings
    }

    var partitions: PartitionSettings {
        var settings = PartitionSettings(
            recordMemoryBytes: recordMemoryBytes,
            snapshotAgeInRecordMemories: snapshotAgeInRecordMemories
        )
        settings.referencedBytesMin = referencedBytesMin
        settings.copyBytesPerSecond = snapshotBytesPerSecond
        settings.recordCacheBytes = recordCacheBytes
        return settings
    }
}

extension NodeResources {
    public convenience init(_ settings: ShardSettings, shardCount: Int) {
        self.init(
            shardCount: shardCount,
            diskReserveBytes: settings.diskReserveBytes,
            partitionStateBytes: settings.partitionStateBytes
        )
    }
}
