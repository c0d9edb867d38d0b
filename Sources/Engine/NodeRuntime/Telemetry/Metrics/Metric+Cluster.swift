extension Metric {
    /// The metrics of the cluster's health and the node's resources.
    public static var cluster: [Metric] {
        [
            groupsOffline, groupsUnderReplicated, members, movesStarted, movesInProgress,
            deletionPaused, shedding,
            shedRequests, diskSize, diskAvailable, certificateExpiry, namesMax, namesOmitted,
            namesHidden, healthStatus, connectionsRejected, plaintextConnections,
            plaintextConnectionsAccepted,
        ]
    }

    public static let healthStatus = Metric(
        "martlet_health_status",
        .gauge,
        labels: ["check"],
        "Each health check as this node sees it: 0 ok, 1 unknown, 2 warning, 3 critical."
    )
    public static let connectionsRejected = Metric(
        "martlet_connections_rejected_total",
        .counter,
        labels: ["limit"],
        "Client connections that were rejected or closed at a limit: files, port, address, share or quota."
    )
    public static let plaintextConnections = Metric(
        "martlet_plaintext_connections",
        .gauge,
        labels: ["service"],
        "Open plain-text connections to the TLS ports of a node with --allow-plaintext."
    )
    public static let plaintextConnectionsAccepted = Metric(
        "martlet_plaintext_connections_accepted_total",
        .counter,
        labels: ["service"],
        "Plain-text connections that the TLS ports of a node with --allow-plaintext have accepted."
    )
    public static let groupsOffline = Metric(
        "martlet_groups_offline",
        .gauge,
        labels: ["kind"],
        "Raft groups without a leader or a live majority: partition, keyspace, coordinator or control."
    )
    public static let groupsUnderReplicated = Metric(
        "martlet_groups_under_replicated",
        .gauge,
        labels: ["kind"],
        "Raft groups that have a leader, and fewer in-sync replicas than assigned ones."
    )
    public static let members = Metric(
        "martlet_members",
        .gauge,
        labels: ["state"],
        "Members that this node sees as up, including itself, and as down."
    )
    public static let movesStarted = Metric(
        "martlet_moves_started_total",
        .counter,
        labels: ["reason"],
        "Replica and leader moves that the reconciler proposed while it ran on this node."
    )
    public static let movesInProgress = Metric(
        "martlet_moves_in_progress",
        .gauge,
        "Raft groups whose replicas are moving."
    )
    public static let deletionPaused = Metric(
        "martlet_deletion_paused",
        .gauge,
        "1 while automatic deletion is paused for the cluster or any topic."
    )
    public static let shedding = Metric(
        "martlet_load_shedding",
        .gauge,
        "1 while a shard of this node is overloaded and sheds requests, else 0."
    )
    public static let shedRequests = Metric(
        "martlet_shed_requests_total",
        .counter,
        "Times that a request was rejected or postponed because of overload."
    )
    public static let diskSize = Metric(
        "martlet_disk_size_bytes",
        .gauge,
        "Size of the data directory's file system."
    )
    public static let diskAvailable = Metric(
        "martlet_disk_available_bytes",
        .gauge,
        "Bytes that the node can still write to the data directory's file system."
    )
    public static let certificateExpiry = Metric(
        "martlet_certificate_expiry_timestamp_seconds",
        .gauge,
        labels: ["use"],
        "Expiry of the loaded certificates, in seconds since the Unix epoch: server, client_ca, peer or peer_ca."
    )
    public static let namesMax = Metric(
        "martlet_metrics_max_names",
        .gauge,
        "The value of --metrics-max-names."
    )
    public static let namesOmitted = Metric(
        "martlet_metrics_omitted_names",
        .gauge,
        labels: ["kind"],
        "Topics, partitions, consumer groups, offsets, keyspaces and tenants that exceed the limit on names."
    )
    public static let namesHidden = Metric(
        "martlet_metrics_names_hidden",
        .gauge,
        "1 if this scrape has no names because it is anonymous and the cluster is secured, else 0."
    )
}
