internal import MartletHost
public import MartletNodeSettings
public import MartletSystemEnvironment

/// The resources that decide how many shards a new data directory gets by default.
struct ShardCapacity {
    /// Each shard adds syncs and peer connections, so more than this need `--shards`.
    static let defaultShardsMax = 8

    /// What each shard should have for its journal files, buffers and descriptors.
    private static let diskBytesPerShard = 512 << 20
    private static let memoryBytesPerShard = 256 << 20
    private static let descriptorsPerShard = 512

    var cpuCount: Int
    var memoryBytes: Int
    var descriptorLimit: Int

    /// Nil if the file system reports no size.
    var diskBytes: Int?

    var shardCount: Int {
        // Storage threads and workers need cores too: on two, a second shard lowers throughput.
        let bounds = [
            Self.defaultShardsMax, cpuCount * 3 / 4, memoryBytes / Self.memoryBytesPerShard,
            descriptorLimit / Self.descriptorsPerShard,
            (diskBytes ?? .max) / Self.diskBytesPerShard,
        ]
        return max(1, bounds.min() ?? 1)
    }
}

extension NodeConfiguration {
    /// The shards to ask the data directory for; the process's `nodeCount` nodes share its resources.
    func shardRequest(nodeCount: Int) throws(CLIError) -> ShardRequest {
        if let shardCount { return .exactly(shardCount) }
        let (limits, diskBytes) = (try ResourceLimits.ofThisProcess(), try fileSystemBytes())
        let capacity = ShardCapacity(
            cpuCount: limits.cpuCount / nodeCount,
            memoryBytes: min(memory.limit.bytes, limits.memoryBytes / nodeCount),
            descriptorLimit: Descriptors.budget.limit,
            diskBytes: diskBytes > 0 ? diskBytes : nil
        )
        return .automatic(capacity.shardCount)
    }
}

extension ResourceLimits {
    public static func ofThisProcess() throws(CLIError) -> ResourceLimits {
        try CLIError.reading { () throws(FileError) in try read() }
    }
}
