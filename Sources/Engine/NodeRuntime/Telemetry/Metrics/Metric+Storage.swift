/// The journal, snapshots, the keyspace and its leases: etcd's names.
extension Metric {
    static var disk: [Metric] { [walSyncs, walBytes, snapshotSaves] }

    public static let walSyncs = Metric(
        "etcd_disk_wal_fsync_duration_seconds",
        .histogram,
        "Latency of journal syncs; every write waits for a sync on a majority."
    )
    public static let walBytes = Metric(
        "etcd_disk_wal_write_bytes_total",
        .gauge,
        "Bytes written to the journal."
    )
    public static let snapshotSaves = Metric(
        "etcd_debugging_snap_save_total_duration_seconds",
        .histogram,
        "Time to write a group's snapshot to disk, which happens in the background."
    )

    static var keyspace: [Metric] {
        [
            keys, currentRevision, compactRevision, ranges, puts, deletes, transactions,
            debuggingRanges, putBytes, watches, watchStreams, slowWatches, events, size, sizeInUse,
        ]
    }

    public static let keys = Metric(
        "etcd_debugging_mvcc_keys_total",
        .gauge,
        "Current number of keys."
    )
    public static let currentRevision = Metric(
        "etcd_debugging_mvcc_current_revision",
        .gauge,
        "The revision of the last write."
    )
    public static let compactRevision = Metric(
        "etcd_debugging_mvcc_compact_revision",
        .gauge,
        "The revision of the last compaction; -1 if there was none."
    )
    public static let ranges = Metric(
        "etcd_mvcc_range_total",
        .counter,
        "Range operations served by this node, including those in transactions."
    )
    public static let debuggingRanges = Metric(
        "etcd_debugging_mvcc_range_total",
        .counter,
        "The same as etcd_mvcc_range_total."
    )
    public static let puts = Metric(
        "etcd_mvcc_put_total",
        .counter,
        "Put operations applied on this node, including those in transactions."
    )
    public static let deletes = Metric(
        "etcd_mvcc_delete_total",
        .counter,
        "Delete operations applied on this node, including those in transactions."
    )
    public static let transactions = Metric(
        "etcd_mvcc_txn_total",
        .counter,
        "Transactions with more than one operation applied on this node."
    )
    public static let putBytes = Metric(
        "etcd_debugging_mvcc_total_put_size_in_bytes",
        .gauge,
        "Bytes of keys and values put, excluding transactions."
    )
    public static let watches = Metric(
        "etcd_debugging_mvcc_watcher_total",
        .gauge,
        "Active watches on this node."
    )
    public static let watchStreams = Metric(
        "etcd_debugging_mvcc_watch_stream_total",
        .gauge,
        "Open watch streams on this node."
    )
    public static let slowWatches = Metric(
        "etcd_debugging_mvcc_slow_watcher_total",
        .gauge,
        "Watches that are catching up, because the client is slow or started at a past revision."
    )
    public static let events = Metric(
        "etcd_debugging_mvcc_events_total",
        .counter,
        "Watch events sent by this node."
    )
    public static let size = Metric(
        "etcd_mvcc_db_total_size_in_bytes",
        .gauge,
        "Size of the keyspace as its quota counts it, including values on disk."
    )
    public static let sizeInUse = Metric(
        "etcd_mvcc_db_total_size_in_use_in_bytes",
        .gauge,
        "The same as etcd_mvcc_db_total_size_in_bytes: there are no free pages to defragment."
    )

    static var leases: [Metric] {
        [leasesGranted, leasesRevoked, leasesRenewed, leasesExpired, leaseTTLs]
    }

    public static let leasesGranted = Metric(
        "etcd_debugging_lease_granted_total",
        .counter,
        "Leases granted."
    )
    public static let leasesRevoked = Metric(
        "etcd_debugging_lease_revoked_total",
        .counter,
        "Leases revoked by clients."
    )
    public static let leasesRenewed = Metric(
        "etcd_debugging_lease_renewed_total",
        .counter,
        "Lease renewals applied; every node counts them because they are replicated."
    )
    public static let leasesExpired = Metric(
        "etcd_debugging_server_lease_expired_total",
        .counter,
        "Leases that expired."
    )
    public static let leaseTTLs = Metric(
        "etcd_debugging_lease_ttl_total",
        .histogram,
        "TTLs of granted leases, in seconds."
    )
}
