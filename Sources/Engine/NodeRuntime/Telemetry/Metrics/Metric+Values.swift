/// The value cache, and the files behind it.
extension Metric {
    static var values: [Metric] {
        [
            valueCache, valuesUnflushed, valueFiles, valuesDead, valueReads, valueReadFailures,
            valueOffloads, valueThrottles,
        ]
    }

    static let valueCache = Metric(
        "martlet_value_cache_bytes",
        .gauge,
        "Values of large keyspaces that are in this node's memory."
    )
    static let valuesUnflushed = Metric(
        "martlet_value_unflushed_bytes",
        .gauge,
        "Values that cannot be evicted, because they are in no value file yet."
    )
    static let valueFiles = Metric(
        "martlet_value_file_bytes",
        .gauge,
        "The size of this node's value files."
    )
    static let valuesDead = Metric(
        "martlet_value_dead_bytes",
        .gauge,
        "Compacted versions that value files still hold, before compression."
    )
    static let valueReads = Metric(
        "martlet_value_reads_total",
        .counter,
        "Values that were read from files because they were not in the cache."
    )
    static let valueReadFailures = Metric(
        "martlet_value_read_failures_total",
        .counter,
        "Failed attempts to read a value from a file."
    )
    static let valueOffloads = Metric(
        "martlet_value_offloaded_commands_total",
        .counter,
        "Writes that were applied on a worker, because they needed evicted values or covered many keys."
    )
    static let valueThrottles = Metric(
        "martlet_value_throttled_commands_total",
        .counter,
        "Writes that waited until earlier values were flushed to files."
    )
}
