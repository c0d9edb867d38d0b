/// A shard's counters since its start, for metrics.
public struct ShardCounters: Sendable, Equatable {
    /// Commands of this node's clients that were refused or timed out.
    public var proposalsFailed: UInt64 = 0

    /// Linearizable reads that were refused or timed out.
    public var readsFailed: UInt64 = 0

    /// The reads that timed out although a leader was known.
    public var readsTimedOut: UInt64 = 0

    public var groupsRepaired: UInt64 = 0

    /// The bytes that the scrubber has verified, and the corrupt files that were found.
    public var scrubbedBytes: UInt64 = 0
    public var scrubDamages: UInt64 = 0

    /// The complete erasure passes, and the times that none completed within the promised time.
    public var erasurePasses: UInt64 = 0
    public var erasuresOverdue: UInt64 = 0

    /// Reads from segments, and the bytes of records that they returned.
    public var recordReads: UInt64 = 0
    public var recordBytesRead: UInt64 = 0

    /// Appends from leaders that were dropped for lack of memory.
    public var appendsDeclined: UInt64 = 0

    /// The ticks at which writers waited for a lagging follower.
    public var flowControlTicks: UInt64 = 0

    /// The ticks at which the journal lagged behind other nodes', and at which the ticks themselves did.
    public var diskLagTicks: UInt64 = 0
    public var starvedTicks: UInt64 = 0

    /// Entries that were written to the journal again so that its oldest files could be deleted.
    public var entriesCarried: UInt64 = 0

    public init() {}
}
