/// What one shard's front has counted since it started.
struct KafkaCounters {
    var receivedBytes: UInt64 = 0
    var sentBytes: UInt64 = 0

    /// Requests that could not be answered: malformed, unsupported or unauthenticated.
    var badRequests: UInt64 = 0
    var evictions: UInt64 = 0
    var requests: UInt64 = 0
    var logins: UInt64 = 0
    var failedLogins: UInt64 = 0
    var producedBytes: UInt64 = 0
    var fetchedBytes: UInt64 = 0

    /// Batches that schema ID validation rejected.
    var schemaRejections: UInt64 = 0

    /// The size of the shard's partitions at the last retention check, plus what was produced since.
    var storedRecordBytes = 0
}
