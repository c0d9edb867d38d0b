public import MartletModel

extension KeyspaceSummary {
    /// Nil if no replica has answered; revisions start at 1.
    public var knownBytes: Int64? { revision > 0 ? bytes : nil }

    /// Nil if it was not reported; a keyspace with any content takes some memory.
    public var knownMemoryBytes: Int64? { memoryBytes > 0 || knownBytes == 0 ? memoryBytes : nil }

    /// Nil if there is no quota.
    public var knownQuotaBytes: Int64? { quotaBytes > 0 ? quotaBytes : nil }

    /// Nil if there may be alarms that the list lacks: a replica without a leader can be out of date.
    public var knownAlarms: [String]? {
        !alarms.isEmpty || revision > 0 && leader != 0 && quotaBytes != 0 ? alarms : nil
    }
}
