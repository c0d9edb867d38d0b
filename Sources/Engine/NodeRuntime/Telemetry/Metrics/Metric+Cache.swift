extension Metric {
    /// The metrics of a node that serves the cache.
    public static var cache: [Metric] {
        [
            cacheCommands, cacheErrors, cacheLookups, cacheRemovals, cacheKeys, cacheMemory,
            cacheMemoryLimit, cachePartitions, cacheConnections, cacheForwarded, cacheUnflushed,
            cacheLostWrites,
        ] + DurableMetrics.all
    }

    public static let cacheCommands = Metric(
        "martlet_cache_commands_total",
        .counter,
        labels: ["command"],
        "Commands that this node's cache clients sent."
    )
    public static let cacheErrors = Metric(
        "martlet_cache_errors_total",
        .counter,
        labels: ["reason"],
        "Commands that failed: denied, unavailable or out_of_memory."
    )
    public static let cacheLookups = Metric(
        "martlet_cache_lookups_total",
        .counter,
        labels: ["result"],
        "Reads of this node's keys: hit or miss."
    )
    public static let cacheRemovals = Metric(
        "martlet_cache_removed_keys_total",
        .counter,
        labels: ["reason"],
        "Keys that this node dropped: evicted, expired, invalidated or moved."
    )
    public static let cacheKeys = Metric(
        "martlet_cache_keys",
        .gauge,
        "The keys that this node holds."
    )
    public static let cacheMemory = Metric(
        "martlet_cache_memory_bytes",
        .gauge,
        "The memory of this node's keys, values and indexes."
    )
    public static let cacheMemoryLimit = Metric(
        "martlet_cache_memory_limit_bytes",
        .gauge,
        "The memory at which this node evicts keys."
    )
    public static let cachePartitions = Metric(
        "martlet_cache_partitions",
        .gauge,
        "The partitions, of 256, that this node serves now."
    )
    public static let cacheConnections = Metric(
        "martlet_cache_connections",
        .gauge,
        "Open connections of cache clients."
    )
    public static let cacheForwarded = Metric(
        "martlet_cache_forwarded_operations_total",
        .counter,
        "Operations that this node sent to the owners of their keys."
    )
    public static let cacheUnflushed = Metric(
        "martlet_cache_unflushed_keys",
        .gauge,
        "Acknowledged write-back keys that are not in their keyspace yet."
    )
    public static let cacheLostWrites = Metric(
        "martlet_cache_lost_writes_total",
        .counter,
        "Acknowledged write-back keys that this running node had to give up."
    )
}
