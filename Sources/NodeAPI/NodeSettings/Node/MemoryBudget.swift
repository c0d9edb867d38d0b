internal import MartletController
internal import MartletGroups

/// The memory that a node may use, and the origin of that number.
public struct MemoryLimit: Sendable, Equatable {
    public enum Source: String, Sendable {
        /// `--memory`.
        case setting
        case cgroup
        case physical
    }

    public let bytes: Int
    public let source: Source

    /// For settings that are validated without starting a node.
    public static let unlimited = MemoryLimit(
        bytes: SettingLimits.memoryBytes.upperBound,
        source: .physical
    )

    public init(bytes: Int, source: Source) {
        self.bytes = bytes
        self.source = source
    }
}

/// The most that each use may take of a node whose `MemoryPools` are otherwise empty.
///
/// These caps keep one use from taking the memory that the others and the page cache need. All but `logBytes`
/// are for the whole node, whatever its number of shards.
public struct MemoryBudget: Sendable, Equatable {
    public static let replicaBytes = MemoryPools.replicaBytes

    /// Larger buffers would only let slow clients fall further behind.
    private static let bufferBytesMax = 1 << 30

    /// Enough for watches that are a little behind; a value that is read returns to the cache.
    private static let writtenValueBytesMax = 32 << 20

    public let limit: MemoryLimit

    /// What the pools divide; a cgroup limit below the minimum cannot be met, and must not leave them empty.
    public let totalBytes: Int

    /// Recent records of all partitions.
    public let recordBytes: Int

    /// Flushed records that stay in memory beyond `recordBytes`; none if the user has set that.
    public let recordCacheBytes: Int

    /// Values of the keyspaces that keep them in files.
    public let valueCacheBytes: Int

    /// The part of `valueCacheBytes` that writes alone may fill; all of it if the user has set that.
    public let writtenValueBytes: Int

    /// The log that a keyspace keeps before it takes a snapshot, and so replays after a crash.
    public let logBytes: Int

    /// One etcd request, whose value is held over ten times on its way through the JSON gateway.
    public var requestBytesMax: Int { totalBytes / 64 }

    /// etcd requests that have arrived in part.
    public var etcdRequestBytes: Int { min(totalBytes / 16, Self.bufferBytesMax) }

    /// Each kind of buffer or cache that is kept for clients.
    public var bufferBytes: Int { min(totalBytes / 8, Self.bufferBytesMax) }

    /// The Raft logs of all keyspaces, coordinators and the control group.
    public var allLogsBytes: Int { totalBytes / 8 }

    /// What partitions remember of producers, aborted transactions and share groups.
    public var partitionStateBytes: Int { totalBytes / 8 }

    /// The groups, offsets and transactions of all coordinators.
    public var coordinatorBytes: Int { totalBytes / 4 }

    /// The number of replicas above which creations are rejected.
    public var replicaCapacity: Int { totalBytes / 4 / Self.replicaBytes }

    /// The indexes, leases and users of all keyspaces; other nodes derive it in the same way.
    public var keyBytes: Int { KeyBudget.limitBytes(replicaCapacity: replicaCapacity) }

    /// `recordBytes` and `valueCacheBytes` override their shares.
    public init(
        _ limit: MemoryLimit,
        recordBytes: Int? = nil,
        valueCacheBytes: Int? = nil
    ) {
        let total = max(limit.bytes, SettingLimits.memoryBytes.lowerBound)
        (self.limit, totalBytes) = (limit, total)
        // The journal grows to several times the record memory, so more is not the default.
        self.recordBytes = recordBytes ?? min(total / 8, ShardLimits.recordMemoryBytes)
        recordCacheBytes = recordBytes == nil ? total / 8 - self.recordBytes : 0
        self.valueCacheBytes = valueCacheBytes ?? total / 8
        writtenValueBytes = valueCacheBytes ?? min(total / 8, Self.writtenValueBytesMax)
        logBytes = min(total / 8, ShardSettings().snapshotBytes)
    }
}
