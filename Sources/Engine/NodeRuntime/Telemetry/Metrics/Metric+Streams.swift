// What Kafka's clients do.
extension Metric {
    /// Those that the front of Kafka's clients writes.
    public static var streams: [Metric] {
        [
            kafkaConnections, kafkaRequests, kafkaBadRequests, kafkaEvictions, kafkaReceivedBytes,
            kafkaSentBytes, kafkaLogins, kafkaFailedLogins, producedBytes, fetchedBytes,
            fetchesWaiting, fetchSessions, recordBytes, recordMemory, recordAppendsDeclined,
            recordReads, recordReadBytes, schemaRejections,
        ]
    }

    public static let kafkaConnections = Metric(
        "martlet_kafka_connections",
        .gauge,
        "Open Kafka client connections."
    )
    public static let kafkaRequests = Metric(
        "martlet_kafka_requests_total",
        .counter,
        "Kafka requests received."
    )
    public static let kafkaBadRequests = Metric(
        "martlet_kafka_bad_requests_total",
        .counter,
        "Malformed or unsupported Kafka requests; each closed its connection."
    )
    public static let kafkaEvictions = Metric(
        "martlet_kafka_evictions_total",
        .counter,
        "Kafka connections that were closed to free their buffers."
    )
    public static let kafkaReceivedBytes = Metric(
        "martlet_kafka_received_bytes_total",
        .counter,
        "Bytes received from Kafka clients, excluding TLS overhead."
    )
    public static let kafkaSentBytes = Metric(
        "martlet_kafka_sent_bytes_total",
        .counter,
        "Bytes sent to Kafka clients, excluding TLS overhead."
    )
    public static let kafkaLogins = Metric(
        "martlet_kafka_logins_total",
        .counter,
        "SASL logins of Kafka clients, including re-authentications."
    )
    public static let kafkaFailedLogins = Metric(
        "martlet_kafka_failed_logins_total",
        .counter,
        "SASL logins rejected for a wrong password, user or mechanism."
    )
    public static let producedBytes = Metric(
        "martlet_records_produced_bytes_total",
        .counter,
        "Bytes of record batches accepted from producers, as sent."
    )
    public static let schemaRejections = Metric(
        "martlet_schema_rejected_batches_total",
        .counter,
        "Record batches rejected for a missing or unregistered schema ID."
    )
    public static let fetchedBytes = Metric(
        "martlet_records_fetched_bytes_total",
        .counter,
        "Bytes of record batches sent to consumers."
    )
    public static let fetchesWaiting = Metric(
        "martlet_fetches_waiting",
        .gauge,
        "Fetch requests waiting for records."
    )
    public static let fetchSessions = Metric(
        "martlet_fetch_sessions",
        .gauge,
        "Incremental fetch sessions."
    )
    public static let recordBytes = Metric(
        "martlet_record_bytes",
        .gauge,
        "Approximate bytes of records on this node, in memory or on disk."
    )
    public static let recordMemory = Metric(
        "martlet_record_memory_bytes",
        .gauge,
        "Bytes of records in memory on this node, across all partitions."
    )
    public static let recordAppendsDeclined = Metric(
        "martlet_record_appends_declined_total",
        .counter,
        "Append messages from leaders that were dropped because record memory was full."
    )
    public static let recordReads = Metric(
        "martlet_record_reads_total",
        .counter,
        "Disk reads for records that were no longer in memory."
    )
    public static let recordReadBytes = Metric(
        "martlet_record_read_bytes_total",
        .counter,
        "Bytes of record batches read from disk for consumers."
    )
}
