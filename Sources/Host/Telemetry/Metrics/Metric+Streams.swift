// What Kafka's clients do.
extension Metric {
    /// Those that the front of Kafka's clients writes.
    public static var streams: [Metric] {
        [
            kafkaConnections, kafkaRequests, kafkaBadRequests, kafkaReceivedBytes, kafkaSentBytes,
            kafkaLogins, kafkaFailedLogins, producedBytes, fetchedBytes, fetchesWaiting,
            fetchSessions, recordBytes, recordMemory, recordAppendsDeclined, recordReads,
            recordReadBytes,
        ]
    }

    public static let kafkaConnections = Metric(
        "martlet_kafka_connections",
        .gauge,
        "Open connections of Kafka's clients."
    )
    public static let kafkaRequests = Metric(
        "martlet_kafka_requests_total",
        .counter,
        "Requests of Kafka's clients."
    )
    public static let kafkaBadRequests = Metric(
        "martlet_kafka_bad_requests_total",
        .counter,
        "Requests that the protocol has no answer to; their connections were closed."
    )
    public static let kafkaReceivedBytes = Metric(
        "martlet_kafka_received_bytes_total",
        .counter,
        "Bytes that Kafka's clients sent, without TLS."
    )
    public static let kafkaSentBytes = Metric(
        "martlet_kafka_sent_bytes_total",
        .counter,
        "Bytes that Kafka's clients were sent, without TLS."
    )
    public static let kafkaLogins = Metric(
        "martlet_kafka_logins_total",
        .counter,
        "Logins of Kafka's clients, repeated ones too."
    )
    public static let kafkaFailedLogins = Metric(
        "martlet_kafka_failed_logins_total",
        .counter,
        "Logins of Kafka's clients that were refused: a wrong password, user or mechanism."
    )
    public static let producedBytes = Metric(
        "martlet_records_produced_bytes_total",
        .counter,
        "Bytes of record batches that were taken from producers, as they sent them."
    )
    public static let fetchedBytes = Metric(
        "martlet_records_fetched_bytes_total",
        .counter,
        "Bytes of record batches that consumers were sent."
    )
    public static let fetchesWaiting = Metric(
        "martlet_fetches_waiting",
        .gauge,
        "Fetches that wait for records."
    )
    public static let fetchSessions = Metric(
        "martlet_fetch_sessions",
        .gauge,
        "Consumers whose partitions are remembered between fetches."
    )
    public static let recordBytes = Metric(
        "martlet_record_bytes",
        .gauge,
        "About how many bytes of records this node holds, in memory or on disk."
    )
    public static let recordMemory = Metric(
        "martlet_record_memory_bytes",
        .gauge,
        "Bytes of records that this node has in memory, over all partitions."
    )
    public static let recordAppendsDeclined = Metric(
        "martlet_record_appends_declined_total",
        .counter,
        "Messages of leaders that this node did not take, as its memory for records was used up."
    )
    public static let recordReads = Metric(
        "martlet_record_reads_total",
        .counter,
        "How often records were looked for on disk, as they were in memory no more."
    )
    public static let recordReadBytes = Metric(
        "martlet_record_read_bytes_total",
        .counter,
        "Bytes of record batches that were read from disk for consumers."
    )
}
