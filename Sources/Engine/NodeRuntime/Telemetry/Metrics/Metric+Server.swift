/// What the node is, and its part in consensus: etcd's names.
extension Metric {
    static var server: [Metric] {
        [
            hasLeader, isLeader, leaderChanges, proposalsCommitted, proposalsApplied,
            proposalsPending, proposalsFailed, readIndexesFailed, readIndexesSlow, slowApplies,
            quota,
            snapshotApplying, healthSuccesses, healthFailures, serverVersion, serverID,
            clusterVersion,
        ]
    }

    public static let hasLeader = Metric(
        "etcd_server_has_leader",
        .gauge,
        "1 if this node knows the keyspace's leader, else 0."
    )
    public static let isLeader = Metric(
        "etcd_server_is_leader",
        .gauge,
        "1 if this node is the keyspace's leader, else 0."
    )
    public static let leaderChanges = Metric(
        "etcd_server_leader_changes_seen_total",
        .counter,
        "Leader changes of the keyspace seen by this node, including the first election."
    )
    public static let proposalsCommitted = Metric(
        "etcd_server_proposals_committed_total",
        .gauge,
        "Commit index of the keyspace."
    )
    public static let proposalsApplied = Metric(
        "etcd_server_proposals_applied_total",
        .gauge,
        "Applied index of the keyspace on this node."
    )
    public static let proposalsPending = Metric(
        "etcd_server_proposals_pending",
        .gauge,
        "Proposals from this node's clients that await a result."
    )
    public static let proposalsFailed = Metric(
        "etcd_server_proposals_failed_total",
        .counter,
        "Proposals from this node's clients that were rejected or timed out."
    )
    public static let readIndexesFailed = Metric(
        "etcd_server_read_indexes_failed_total",
        .counter,
        "Linearizable reads that were rejected or timed out."
    )
    public static let readIndexesSlow = Metric(
        "etcd_server_slow_read_indexes_total",
        .counter,
        "Linearizable reads that timed out although a leader was known."
    )
    public static let slowApplies = Metric(
        "etcd_server_slow_apply_total",
        .counter,
        "Shard turns, in which entries are applied, that took longer than 100 ms."
    )
    public static let quota = Metric(
        "etcd_server_quota_backend_bytes",
        .gauge,
        "Keyspace size above which writes are rejected; absent without a quota."
    )
    public static let snapshotApplying = Metric(
        "etcd_server_snapshot_apply_in_progress_total",
        .gauge,
        "1 while this node receives a keyspace snapshot from the leader, else 0."
    )
    public static let healthSuccesses = Metric(
        "etcd_server_health_success",
        .counter,
        "Successful /health checks."
    )
    public static let healthFailures = Metric(
        "etcd_server_health_failures",
        .counter,
        "Failed /health checks."
    )
    public static let serverVersion = Metric(
        "etcd_server_version",
        .gauge,
        labels: ["server_version"],
        "Always 1, labelled with the etcd version that this node is compatible with."
    )
    public static let serverID = Metric(
        "etcd_server_id",
        .gauge,
        labels: ["server_id"],
        "Always 1, labelled with this node's ID in hexadecimal, as etcdctl shows it."
    )
    public static let clusterVersion = Metric(
        "etcd_cluster_version",
        .gauge,
        labels: ["cluster_version"],
        "Always 1, labelled with the major and minor etcd version that the cluster is compatible with."
    )
}
