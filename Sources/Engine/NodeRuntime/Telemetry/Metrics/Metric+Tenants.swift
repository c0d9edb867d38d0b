extension Metric {
    /// The metrics of each keyspace.
    public static var keyspaces: [Metric] {
        [
            keyspaceReads, keyspaceWrites, keyspaceBytesIn, keyspaceBytesOut, keyspaceFailures,
            keyspaceLatency, keyspaceSize, keyspaceMemory, keyspaceKeys, keyspaceImporting,
            keyspaceUnderReplicated, keyspaceOffline,
        ]
    }

    /// The metrics of each tenant, over both protocols.
    public static var tenants: [Metric] {
        [
            tenantRequests, tenantBytesIn, tenantBytesOut, tenantThrottled, tenantConnections,
            tenantWatches, tenantStorage, tenantQuota,
        ]
    }

    public static let keyspaceReads = Metric(
        "martlet_keyspace_reads_total",
        .counter,
        labels: ["tenant", "keyspace"],
        "Read requests executed on this node, including read-only transactions."
    )
    public static let keyspaceWrites = Metric(
        "martlet_keyspace_writes_total",
        .counter,
        labels: ["tenant", "keyspace"],
        "Put, delete, transaction, lock and election requests proposed through this node."
    )
    public static let keyspaceBytesIn = Metric(
        "martlet_keyspace_written_bytes_total",
        .counter,
        labels: ["tenant", "keyspace"],
        "Bytes of those write requests."
    )
    public static let keyspaceBytesOut = Metric(
        "martlet_keyspace_read_bytes_total",
        .counter,
        labels: ["tenant", "keyspace"],
        "Bytes of responses and watch events that can carry keys or values."
    )
    public static let keyspaceFailures = Metric(
        "martlet_keyspace_failures_total",
        .counter,
        labels: ["tenant", "keyspace"],
        "Range, put, delete and transaction calls that ended with Unavailable, DeadlineExceeded, Internal or DataLoss."
    )
    public static let keyspaceLatency = Metric(
        "martlet_keyspace_request_duration_seconds",
        .histogram,
        labels: ["tenant", "keyspace"],
        "Latency of range, put, delete and transaction calls on the node that executes them."
    )
    public static let keyspaceSize = Metric(
        "martlet_keyspace_size_bytes",
        .gauge,
        labels: ["tenant", "keyspace"],
        "The size of one replica with its history, as its quota counts it."
    )
    public static let keyspaceMemory = Metric(
        "martlet_keyspace_memory_bytes",
        .gauge,
        labels: ["tenant", "keyspace"],
        "What one replica takes of the budget for keys: its size without the values that go to files."
    )
    public static let keyspaceKeys = Metric(
        "martlet_keyspace_keys",
        .gauge,
        labels: ["tenant", "keyspace"],
        "Current number of keys."
    )
    public static let keyspaceImporting = Metric(
        "martlet_keyspace_importing",
        .gauge,
        labels: ["tenant", "keyspace"],
        "1 while the keyspace has an unfinished import; absent otherwise."
    )
    public static let keyspaceUnderReplicated = Metric(
        "martlet_keyspace_under_replicated",
        .gauge,
        labels: ["tenant", "keyspace"],
        "1 if the keyspace has a leader, and fewer in-sync replicas than assigned ones, else 0."
    )
    public static let keyspaceOffline = Metric(
        "martlet_keyspace_offline",
        .gauge,
        labels: ["tenant", "keyspace"],
        "1 if the keyspace has no leader or no live majority, else 0."
    )
    public static let tenantRequests = Metric(
        "martlet_tenant_requests_total",
        .counter,
        labels: ["tenant"],
        "Requests that this node admitted."
    )
    public static let tenantBytesIn = Metric(
        "martlet_tenant_written_bytes_total",
        .counter,
        labels: ["tenant"],
        "Bytes charged to the write quota on this node."
    )
    public static let tenantBytesOut = Metric(
        "martlet_tenant_read_bytes_total",
        .counter,
        labels: ["tenant"],
        "Bytes charged to the read quota on this node."
    )
    public static let tenantThrottled = Metric(
        "martlet_tenant_throttled_requests_total",
        .counter,
        labels: ["tenant"],
        "Requests that this node rejected or delayed because of a quota or overload."
    )
    public static let tenantConnections = Metric(
        "martlet_tenant_connections",
        .gauge,
        labels: ["tenant"],
        "Connections that count against the quota on this node."
    )
    public static let tenantWatches = Metric(
        "martlet_tenant_watches",
        .gauge,
        labels: ["tenant"],
        "Watches that count against the quota on this node."
    )
    public static let tenantStorage = Metric(
        "martlet_tenant_stored_bytes",
        .gauge,
        labels: ["tenant"],
        "Bytes that count against the storage quota; 0 without required authentication or such a quota."
    )
    public static let tenantQuota = Metric(
        "martlet_tenant_quota",
        .gauge,
        labels: ["tenant", "quota"],
        "Each quota that is set; rates, connections and watches are limited per node."
    )
}
