/// What only Martlet has, and the process as the system sees it.
extension Metric {
    static var ours: [Metric] {
        [
            build, connections, forwardedCalls, turns, turnTimes, loopHolds, journalBatches,
            journalWrites, leaderStepDowns, snapshotsInstalled, flowControlTime, laggingTime,
            journalEntriesCarried, storageFull, diskPressure, groups, groupsAwake, groupsDamaged,
            groupsHalted,
            scrubbedBytes, scrubDamages, erasurePasses, erasuresOverdue, groupsRepaired,
            memoryLimit, memoryBudget, memoryPool, memoryPoolLimit, budgetDelays, keyMemory,
            keyMemoryRejections, replicas,
            replicaCapacity, partitionState, partitionStateRejections,
            shardCPU, shardTurns, shardGroups, shardConnections, shardRoutedBatches,
        ]
    }

    public static let build = Metric(
        "martlet_build_info",
        .gauge,
        labels: ["version"],
        "Always 1, labelled with the Martlet version."
    )
    public static let connections = Metric(
        "martlet_connections",
        .gauge,
        "Open client connections on the etcd and HTTP ports."
    )
    public static let forwardedCalls = Metric(
        "martlet_forwarded_calls_total",
        .counter,
        "etcd calls that this node forwarded to a node with a replica of their keyspace."
    )
    public static let turns = Metric(
        "martlet_shard_turns_total",
        .counter,
        "Processing rounds (turns) that the shard has run."
    )
    public static let shardCPU = Metric(
        "martlet_per_shard_cpu_seconds_total",
        .counter,
        labels: ["shard"],
        "CPU time of each shard's event loop thread."
    )
    public static let leaderStepDowns = Metric(
        "martlet_leader_step_downs_total",
        .counter,
        labels: ["reason"],
        "Times that this node stopped leading a Raft group."
    )
    public static let snapshotsInstalled = Metric(
        "martlet_snapshots_installed_total",
        .counter,
        "Snapshots that this node received because a leader's log could not bring it up to date."
    )
    public static let flowControlTime = Metric(
        "martlet_flow_control_seconds_total",
        .counter,
        "Time for which this node's leaders delayed writes for lagging followers, summed over shards."
    )
    public static let laggingTime = Metric(
        "martlet_lagging_seconds_total",
        .counter,
        labels: ["resource"],
        "Time for which this node's `disk` or `cpu` kept lagging behind its peers', summed over shards."
    )
    public static let shardTurns = Metric(
        "martlet_per_shard_turns_total",
        .counter,
        labels: ["shard"],
        "Turns that each shard has run."
    )
    public static let shardGroups = Metric(
        "martlet_per_shard_groups",
        .gauge,
        labels: ["shard"],
        "Raft groups that each shard owns."
    )
    public static let shardConnections = Metric(
        "martlet_per_shard_connections",
        .gauge,
        labels: ["shard"],
        "Open client connections on each shard."
    )
    public static let shardRoutedBatches = Metric(
        "martlet_per_shard_routed_batches_total",
        .counter,
        labels: ["shard"],
        "Batches of requests and results that each shard received from other shards and workers."
    )
    public static let turnTimes = Metric(
        "martlet_shard_turn_duration_seconds",
        .histogram,
        "Duration of shard turns; the shard serves nothing else during a turn."
    )
    public static let loopHolds = Metric(
        "martlet_loop_hold_duration_seconds",
        .histogram,
        "Time that the event loop spent on turns and other tasks between two socket polls."
    )
    public static let journalBatches = Metric(
        "martlet_journal_batch_entries",
        .histogram,
        "Entries per journal append and sync."
    )
    public static let journalWrites = Metric(
        "martlet_journal_write_duration_seconds",
        .histogram,
        "Latency of journal writes, excluding the sync."
    )
    public static let journalEntriesCarried = Metric(
        "martlet_journal_entries_carried_total",
        .counter,
        "Entries rewritten to free old journal files because no snapshot could cover them."
    )
    public static let storageFull = Metric(
        "martlet_storage_full",
        .gauge,
        "1 while writes are rejected because the disk is full, else 0."
    )
    public static let diskPressure = Metric(
        "martlet_disk_pressure",
        .gauge,
        "0 while the disk has space for records, 1 while producers are rejected to protect the reserve, 2 when the reserve is exhausted."
    )
    public static let memoryLimit = Metric(
        "martlet_memory_limit_bytes",
        .gauge,
        "The memory from which budgets are derived: --memory, the cgroup limit or physical memory."
    )
    public static let memoryBudget = Metric(
        "martlet_memory_budget_bytes",
        .gauge,
        labels: ["use"],
        "The most that each use may take of its memory pool."
    )
    public static let memoryPool = Metric(
        "martlet_memory_pool_bytes",
        .gauge,
        labels: ["pool"],
        "The memory that is counted against each pool."
    )
    public static let memoryPoolLimit = Metric(
        "martlet_memory_pool_limit_bytes",
        .gauge,
        labels: ["pool"],
        "The memory that each pool may hold now, including what it may borrow."
    )
    public static let budgetDelays = Metric(
        "martlet_budget_delays_total",
        .counter,
        labels: ["budget"],
        "How often work had to wait because its tenant's share of a budget was used up."
    )
    public static let keyMemory = Metric(
        "martlet_key_memory_bytes",
        .gauge,
        "The memory that this node's keyspaces take of the budget for keys."
    )
    public static let keyMemoryRejections = Metric(
        "martlet_key_memory_rejections_total",
        .counter,
        "Writes that this node rejected because a replica's node had no memory for them."
    )
    public static let partitionState = Metric(
        "martlet_partition_state_bytes",
        .gauge,
        "Memory counted for the producers, aborted transactions and share groups of partitions."
    )
    public static let partitionStateRejections = Metric(
        "martlet_partition_state_rejections_total",
        .counter,
        "Requests that this node rejected because its memory for partitions' state was full."
    )
    public static let replicas = Metric(
        "martlet_replicas",
        .gauge,
        "Replicas of partitions, coordinators and keyspaces that are assigned to this node."
    )
    public static let replicaCapacity = Metric(
        "martlet_replica_capacity",
        .gauge,
        "Replicas that fit in the memory budget; creations beyond it are rejected."
    )
    public static let groups = Metric(
        "martlet_groups",
        .gauge,
        "Raft groups with a replica on this node."
    )
    public static let groupsAwake = Metric(
        "martlet_groups_awake",
        .gauge,
        "Raft groups that are not quiescent, and so use ticks and heartbeats."
    )
    public static let groupsDamaged = Metric(
        "martlet_groups_damaged",
        .gauge,
        "Raft groups whose replica on this node is damaged and awaits repair."
    )
    public static let groupsHalted = Metric(
        "martlet_groups_halted",
        .gauge,
        "Damaged groups that are halted because no intact majority can repair them."
    )
    public static let scrubbedBytes = Metric(
        "martlet_scrub_bytes_total",
        .counter,
        "Bytes of stored data that the scrubber has verified."
    )
    public static let scrubDamages = Metric(
        "martlet_scrub_damages_total",
        .counter,
        "Corruptions that the scrubber has found; the data is then rewritten from memory or a peer."
    )
    public static let erasurePasses = Metric(
        "martlet_erasure_passes_total",
        .counter,
        "Passes that have erased all deleted data from the files of a shard."
    )
    public static let erasuresOverdue = Metric(
        "martlet_erasures_overdue_total",
        .counter,
        "Times that a shard has not completed an erasure pass within the promised time."
    )
    public static let groupsRepaired = Metric(
        "martlet_groups_repaired_total",
        .counter,
        "Damaged replicas on this node that were repaired."
    )

    static var system: [Metric] {
        [cpu, residentBytes, virtualBytes, openFiles, openFilesMax, startTime]
    }

    public static let cpu = Metric(
        "process_cpu_seconds_total",
        .counter,
        "User and system CPU time in seconds."
    )
    public static let residentBytes = Metric(
        "process_resident_memory_bytes",
        .gauge,
        "Resident memory in bytes."
    )
    public static let virtualBytes = Metric(
        "process_virtual_memory_bytes",
        .gauge,
        "Virtual memory in bytes."
    )
    public static let openFiles = Metric(
        "process_open_fds",
        .gauge,
        "Open file descriptors."
    )
    public static let openFilesMax = Metric(
        "process_max_fds",
        .gauge,
        "Limit on open file descriptors."
    )
    public static let startTime = Metric(
        "process_start_time_seconds",
        .gauge,
        "Start time of the process, in seconds since the Unix epoch."
    )
}
