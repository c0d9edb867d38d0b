internal import MartletNodeSettings

/// What a workload keeps in the memory and on the disk of one node, in bytes.
///
/// A benchmark is too short to fill retention and history, so these follow from the workload and from
/// the sizes in docs/operations/memory.md.
public struct NodeFootprint: Sendable, Equatable {
    /// A node in a cluster, with its connections and buffers.
    private static let processBytes = Double(38 << 20)

    /// What a key's version takes besides its key and value: in memory, for the quota, and in files.
    private static let versionMemoryBytes = 300.0
    private static let versionQuotaBytes = 240.0
    private static let versionFileBytes = 58.0

    /// Larger values leave memory.
    private static let inlineValueBytesMax = 128.0

    /// Bytes written to value files for each byte of the keyspace's log: one flush, and some cleaning.
    static let valueFileAmplification = 1.5

    /// A keyspace takes a snapshot after this many entries, or after its log budget.
    private static let snapshotEntries = 200_000.0

    /// The index of a full segment, which the replica's own budget does not count.
    private static let segmentIndexBytes = Double(36 << 10)

    /// Retention deletes in units of `segment.bytes` or `segment.ms`; these are their defaults.
    private static let segmentBytes = Double(1 << 30)
    private static let segmentSeconds = 7 * 86_400.0

    /// A shard's journal at its limit of 16 files, and six spare ones.
    static let journalBytesPerShard = Double(22 * (64 << 20))
    static let diskReserveBytes = Double(1 << 30)

    /// The replicas of coordinators, which every cluster has.
    private static let coordinators = 16.0

    /// The keyspace's size as its quota counts it.
    public private(set) var keyspaceBytes = 0.0

    /// The index and the values that are part of it.
    public private(set) var keyspaceMemoryBytes = 0.0

    /// The same as the budget for keys counts it.
    private(set) var keyBudgetBytes = 0.0

    /// The keyspace's files if nothing compresses, and all are about to be cleaned: a quarter is live.
    public private(set) var valueFileBytes = 0.0

    /// The records of topics.
    public private(set) var recordBytes = 0.0
    public private(set) var replicas = 0.0
    public private(set) var memoryBytes = processBytes

    init(
        _ workload: Workload,
        on topology: Topology,
        _ role: NodeTraffic.Role,
        _ options: PlanOptions
    ) {
        let (budget, age) = (MemoryBudget(.unlimited), options.ageSeconds)
        replicas = Self.coordinators * min(1, 3 / topology.live)
        if workload.usesKeys {
            let holds = role == .mean ? topology.copies(of: workload.keys) / topology.live : 1
            let node = MemoryBudget(MemoryLimit(bytes: options.memoryBytes, source: .setting))
            addKeys(of: workload, holds: holds, age: age, budget: node)
        }
        func stored(_ topic: Workload.Topic) -> Double {
            let rate = workload.meanRate * workload.share(of: topic) * topic.batchBytes
            let unit = min(Double(topic.partitions) * Self.segmentBytes, rate * Self.segmentSeconds)
            return min(rate * topic.retentionSeconds + unit, rate * (age ?? .infinity))
        }
        let shares = workload.shares(of: role, on: topology, weight: stored)
        for (topic, share) in zip(workload.topics, shares) {
            recordBytes += stored(topic) * share.holds
            replicas += Double(topic.partitions) * topology.copies(of: topic) / topology.live
        }
        replicas.round(.up)
        memoryBytes += replicas * (Double(MemoryBudget.replicaBytes) + Self.segmentIndexBytes)
        memoryBytes += min(recordBytes, 3 * Double(budget.recordBytes))
    }

    private mutating func addKeys(
        of workload: Workload,
        holds: Double,
        age: Double?,
        budget: MemoryBudget
    ) {
        let keys = workload.keys
        let puts = workload.share(of: .put) + workload.share(of: .txn)
        let changes = puts + workload.share(of: .delete)
        let value = changes > 0 ? keys.valueBytes.mean * puts / changes : 0
        let changeBytes = Double(keys.keyBytes) + value
        let rate = workload.meanRate * changes
        // Automatic compaction keeps up to a tenth more than it is asked to.
        let history = rate * min(keys.historySeconds * 1.1, age ?? .infinity)
        let current = Double(keys.count)
        func size(overhead: Double) -> Double {
            current * (Double(keys.keyBytes) + keys.valueBytes.mean + overhead)
                + history * (changeBytes + overhead)
        }
        let entryBytes = changeBytes + Self.versionFileBytes
        let isInline = keys.valueBytes.mean <= Self.inlineValueBytesMax
        let evictable = isInline ? 0 : current * keys.valueBytes.mean + history * value
        let logBytes = min(Double(budget.logBytes), Self.snapshotEntries * entryBytes)
        // Entries in the log share their bytes with the history, until it is compacted.
        let logged = rate > 0 ? min(logBytes, rate * entryBytes * (age ?? .infinity)) : 0
        keyspaceBytes = holds * size(overhead: Self.versionQuotaBytes)
        keyBudgetBytes = keyspaceBytes - holds * evictable
        keyspaceMemoryBytes = holds * (size(overhead: Self.versionMemoryBytes) - evictable)
        valueFileBytes = holds * 4 * size(overhead: Self.versionFileBytes)
        memoryBytes += holds * min(evictable, Double(budget.valueCacheBytes))
        replicas += holds
        memoryBytes += keyspaceMemoryBytes + holds * max(0, logged - history * entryBytes)
    }
}
