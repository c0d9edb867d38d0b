extension Metric {
    /// The metrics of share groups, which appear once one is used.
    public static var queues: [Metric] {
        [
            shareSessions, shareRecords, deadLetterFailures, shareGroupLag, shareGroupAcquired,
            shareGroupDeadLetters,
        ]
    }

    public static let shareSessions = Metric(
        "martlet_share_sessions",
        .gauge,
        "Open share sessions."
    )
    public static let shareRecords = Metric(
        "martlet_share_records_total",
        .counter,
        labels: ["event"],
        "Records of share groups that were delivered, redelivered, accepted, released, rejected, expired, dead_lettered, discarded without a dead-letter topic, or deleted before they were finished."
    )
    public static let deadLetterFailures = Metric(
        "martlet_share_dead_letter_failures_total",
        .counter,
        "Failed attempts to write dead letters, each of which is retried."
    )
    public static let shareGroupLag = Metric(
        "martlet_sharegroup_lag",
        .gauge,
        labels: ["tenant", "sharegroup", "topic"],
        "Offsets that are not finished, including pending dead letters, in the partitions that this node leads."
    )
    public static let shareGroupAcquired = Metric(
        "martlet_sharegroup_acquired_records",
        .gauge,
        labels: ["tenant", "sharegroup", "topic"],
        "Locked records, in the partitions that this node leads."
    )
    public static let shareGroupDeadLetters = Metric(
        "martlet_sharegroup_pending_dead_letters",
        .gauge,
        labels: ["tenant", "sharegroup", "topic"],
        "Records that wait to be written to the dead-letter topic, in the partitions that this node leads."
    )
}
