extension Metric {
    /// The metrics of a node that has a backup store.
    public static var backups: [Metric] {
        [backupLastSuccess, backupsCompleted, backupsFailed, backupUploadedBytes]
    }

    public static let backupLastSuccess = Metric(
        "martlet_backup_last_success_timestamp_seconds",
        .gauge,
        "When the newest complete backup that this node knows of began; take the maximum over the nodes."
    )
    public static let backupsCompleted = Metric(
        "martlet_backups_completed_total",
        .counter,
        "Backups that this node has completed."
    )
    public static let backupsFailed = Metric(
        "martlet_backups_failed_total",
        .counter,
        "Backups, and deletions of old ones, that failed on this node."
    )
    public static let backupUploadedBytes = Metric(
        "martlet_backup_uploaded_bytes_total",
        .counter,
        "Bytes that this node's completed backups added to the store."
    )
}
