/// The limits of this folder, each with its reason.
enum MeteringLimits {
    /// Records in one submission, which is encoded and hashed within one turn of a shard.
    static let recordsPerSubmission = 128

    /// Bytes of one record; the longest text fields, fully escaped, fit.
    static let recordBytesMax = 32 << 10

    /// Nodes whose position a log remembers; the node that has been silent longest is forgotten first.
    static let sourcesMax = 256

    /// The wait for an acknowledgement before a submission is sent again to the same leader.
    static let resendNanoseconds: UInt64 = 500_000_000

    /// The time between two proposals to create a missing topic.
    static let creationRetryNanoseconds: UInt64 = 1_000_000_000

    /// The time between two reports of dropped audit events, so that a flood does not become one of reports.
    static let dropReportNanoseconds: UInt64 = 5_000_000_000

    /// Successful changes that wait to be written, and denials and failures that do.
    ///
    /// Changes are rejected at half of this; the rest is for admins and for those already under way.
    static let auditChangesMax = 40_000
    static let auditRejectionsMax = 5_000

    /// Denials, and likewise failures, that one node records per tenant and minute.
    static let auditRejectionsPerMinute = 300

    /// How often a shard hands its usage counters to the node; it also does at the end of each minute.
    static let usageCollectionNanoseconds: UInt64 = 250_000_000

    /// The longest time between two samples of the tenants' storage.
    static let storageSampleNanosecondsMax: UInt64 = 15_000_000_000

    /// Deleted tenants whose names are remembered for their last events and usage.
    static let deletedTenantsMax = 1_000

    /// Pairs of tenant and minute that wait to be written, about 150 bytes each.
    static let usageRowsMax = 50_000

    static let auditRetentionMilliseconds: Int64 = 365 * 86_400_000
    static let usageRetentionMilliseconds: Int64 = 90 * 86_400_000
}
