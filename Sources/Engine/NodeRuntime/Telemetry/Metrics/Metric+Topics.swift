extension Metric {
    /// The metrics of Kafka requests, by API.
    public static var kafkaAPIs: [Metric] {
        [kafkaRequestDurations, kafkaRequestErrors, kafkaRequestFailures]
    }

    /// The metrics of topics and partitions; those that start with `kafka_` have kafka_exporter's names.
    public static var topics: [Metric] {
        [
            topicRecordsIn, topicBytesIn, topicBytesOut, topicErrors, topicLatency, topicSize,
            topicReplicaSize, topicUnderReplicated, topicOffline, topicPartitions,
            partitionEndOffset, partitionStartOffset, partitionLeader, partitionLeaderIsPreferred,
            partitionReplicas, partitionInSync, partitionUnderReplicated, brokers, brokerInfo,
        ]
    }

    /// The metrics of consumer groups.
    public static var consumerGroups: [Metric] {
        [groupMembers, groupOffset, groupOffsetSum, groupLag, groupLagSum, staleEndOffsets]
    }

    public static let kafkaRequestDurations = Metric(
        "martlet_kafka_request_duration_seconds",
        .histogram,
        labels: ["api"],
        "Time from the start of a request until its response is ready; Fetch and JoinGroup include waiting."
    )
    public static let kafkaRequestErrors = Metric(
        "martlet_kafka_request_errors_total",
        .counter,
        labels: ["api", "error"],
        "Responses with an error code, by the first one in the response."
    )
    public static let kafkaRequestFailures = Metric(
        "martlet_kafka_request_failures_total",
        .counter,
        labels: ["api"],
        "Responses whose first error means that the cluster could not serve a valid request."
    )
    public static let topicRecordsIn = Metric(
        "martlet_topic_produced_records_total",
        .counter,
        labels: ["tenant", "topic"],
        "Records that producers appended through this node, excluding duplicates."
    )
    public static let topicBytesIn = Metric(
        "martlet_topic_produced_bytes_total",
        .counter,
        labels: ["tenant", "topic"],
        "Bytes of the record batches that producers appended through this node, as stored."
    )
    public static let topicBytesOut = Metric(
        "martlet_topic_fetched_bytes_total",
        .counter,
        labels: ["tenant", "topic"],
        "Bytes of the record batches that this node sent to consumers."
    )
    public static let topicErrors = Metric(
        "martlet_topic_produce_errors_total",
        .counter,
        labels: ["tenant", "topic"],
        "Record batches that this node rejected, excluding redirects to the leader, ACLs and quotas."
    )
    public static let topicLatency = Metric(
        "martlet_topic_produce_duration_seconds",
        .histogram,
        labels: ["tenant", "topic"],
        "Time to validate and commit a record batch."
    )
    public static let topicSize = Metric(
        "martlet_topic_size_bytes",
        .gauge,
        labels: ["tenant", "topic"],
        "Bytes in the partitions that this node leads."
    )
    public static let topicReplicaSize = Metric(
        "martlet_topic_replica_bytes",
        .gauge,
        labels: ["tenant", "topic"],
        "Bytes in all replicas on this node."
    )
    public static let topicUnderReplicated = Metric(
        "martlet_topic_under_replicated_partitions",
        .gauge,
        labels: ["tenant", "topic"],
        "Partitions that have a leader, and fewer in-sync replicas than assigned ones."
    )
    public static let topicOffline = Metric(
        "martlet_topic_offline_partitions",
        .gauge,
        labels: ["tenant", "topic"],
        "Partitions without a leader or a live majority."
    )
    public static let topicPartitions = Metric(
        "kafka_topic_partitions",
        .gauge,
        labels: ["tenant", "topic"],
        "Partitions of the topic."
    )
    public static let partitionEndOffset = Metric(
        "kafka_topic_partition_current_offset",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "The offset of the next record; absent while the partition is offline."
    )
    public static let partitionStartOffset = Metric(
        "kafka_topic_partition_oldest_offset",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "The first offset that can be read; absent while the partition is offline."
    )
    public static let partitionLeader = Metric(
        "kafka_topic_partition_leader",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "The broker ID of the leader, or -1 while the partition is offline."
    )
    public static let partitionLeaderIsPreferred = Metric(
        "kafka_topic_partition_leader_is_preferred",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "1 if the first assigned replica leads, else 0."
    )
    public static let partitionReplicas = Metric(
        "kafka_topic_partition_replicas",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "Assigned replicas."
    )
    public static let partitionInSync = Metric(
        "kafka_topic_partition_in_sync_replica",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "In-sync replicas; while the partition is offline, the live ones."
    )
    public static let partitionUnderReplicated = Metric(
        "kafka_topic_partition_under_replicated_partition",
        .gauge,
        labels: ["tenant", "topic", "partition"],
        "1 if there are fewer in-sync replicas than assigned ones, else 0."
    )
    public static let brokers = Metric("kafka_brokers", .gauge, "Live nodes with a Kafka listener.")
    public static let brokerInfo = Metric(
        "kafka_broker_info",
        .gauge,
        labels: ["id", "address"],
        "Always 1, labelled with this node's broker ID and first advertised Kafka address."
    )
    public static let groupMembers = Metric(
        "kafka_consumergroup_members",
        .gauge,
        labels: ["tenant", "consumergroup"],
        "Members of the group."
    )
    public static let groupOffset = Metric(
        "kafka_consumergroup_current_offset",
        .gauge,
        labels: ["tenant", "consumergroup", "topic", "partition"],
        "The committed offset."
    )
    public static let groupOffsetSum = Metric(
        "kafka_consumergroup_current_offset_sum",
        .gauge,
        labels: ["tenant", "consumergroup", "topic"],
        "The sum of the committed offsets over the topic's partitions."
    )
    public static let groupLag = Metric(
        "kafka_consumergroup_lag",
        .gauge,
        labels: ["tenant", "consumergroup", "topic", "partition"],
        "The end offset minus the committed offset."
    )
    public static let groupLagSum = Metric(
        "kafka_consumergroup_lag_sum",
        .gauge,
        labels: ["tenant", "consumergroup", "topic"],
        "The sum of the lag over the topic's partitions that have a committed offset."
    )
    public static let staleEndOffsets = Metric(
        "martlet_consumergroup_stale_partitions",
        .gauge,
        "Consumed partitions whose leader did not report an end offset for this scrape."
    )
}
