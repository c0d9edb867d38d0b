// Tiered storage.
extension Metric {
    /// The families that the tiering service writes.
    public static var tiering: [Metric] {
        [
            tieredBytes, tieredLagBytes, tieredUploadedBytes, tieredDownloadedBytes,
            tieredDeletedObjects, tieredStoreErrors, tieredDamagedObjects, tieredCacheBytes,
            tieredCacheHits, tieredCacheMisses, tieredPaused, tieredUnencryptedBytes,
        ]
    }

    public static let tieredBytes = Metric(
        "martlet_tiered_bytes",
        .gauge,
        "Record bytes in the object store, of the partitions that this node leads."
    )
    public static let tieredLagBytes = Metric(
        "martlet_tiered_upload_lag_bytes",
        .gauge,
        "Estimated record bytes not yet uploaded, of the tiered partitions that this node leads."
    )
    public static let tieredUnencryptedBytes = Metric(
        "martlet_tiered_unencrypted_bytes",
        .gauge,
        "The part of martlet_tiered_bytes that is not encrypted."
    )
    public static let tieredUploadedBytes = Metric(
        "martlet_tiered_uploaded_bytes_total",
        .counter,
        "Bytes written to the object store and verified."
    )
    public static let tieredDownloadedBytes = Metric(
        "martlet_tiered_downloaded_bytes_total",
        .counter,
        "Bytes read from the object store, for consumers and for compaction."
    )
    public static let tieredDeletedObjects = Metric(
        "martlet_tiered_deleted_objects_total",
        .counter,
        "Expired, replaced and orphaned objects that were deleted."
    )
    public static let tieredStoreErrors = Metric(
        "martlet_tiered_store_errors_total",
        .counter,
        "Requests to the object store that failed after their retries."
    )
    public static let tieredDamagedObjects = Metric(
        "martlet_tiered_damaged_reads_total",
        .counter,
        "Reads that found a referenced object missing or corrupt."
    )
    public static let tieredCacheBytes = Metric(
        "martlet_tiered_cache_bytes",
        .gauge,
        "Memory used by downloaded blocks and indexes."
    )
    public static let tieredCacheHits = Metric(
        "martlet_tiered_cache_hits_total",
        .counter,
        "Reads of remote records that the cache answered at once."
    )
    public static let tieredCacheMisses = Metric(
        "martlet_tiered_cache_misses_total",
        .counter,
        "Reads of remote records that needed a download."
    )
    public static let tieredPaused = Metric(
        "martlet_tiered_paused",
        .gauge,
        "1 while this node cannot confirm that all nodes share its object store."
    )
}
