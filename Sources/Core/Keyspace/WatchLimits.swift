enum WatchLimits {
    /// Watches of one keyspace on one node: about 300 bytes each.
    static let watchesMax = 1_000_000

    /// Watches on one stream; etcd knows no limit, and no client known to us comes near it.
    static let watchesPerStreamMax = 100_000

    /// The bounds of `RetainedChanges`; revisions count back from the current one.
    static let retainedRevisionsMax: Int64 = 2_048
    static let retainedEventsMax = 8_192
    static let retainedBytesMax = 2 << 20

    /// How much fewer revisions a search by key covers after it has found too many changes.
    static let searchSpanDivisor: Int64 = 16

    /// The changes that can be counted in the time of one comparison.
    static let countedPerComparison = 8

    /// The failed loads that cancel a watch: about half a minute, which leaves time for a repair.
    static let failedLoadsMax = 30
}

/// The hub's work limits, each at least 1; all but the last affect only batching.
public struct WatchPace: Sendable {
    /// Events read from the history at once, in whole revisions; etcd's 1,000 revisions a batch.
    public var eventsPerPassMax = 1_000

    /// The queued watches considered for sharing one pass; etcd's batch size.
    public var ridersPerPassMax = 512

    /// The event comparisons for lagging watches per `collect`, about a millisecond of work.
    public var comparisonsPerCollectMax = 20_000

    /// The catch-up bytes per `collect`, which delay writers by a millisecond or two.
    public var bytesPerCollectMax = 1 << 20

    /// The catch-up bytes per stream and `collect`, which bound output before backpressure applies.
    public var bytesPerStreamMax = 1 << 20

    /// The size at which a delivery ends after the current revision; gRPC clients accept 4 MiB by
    /// default.
    public var bytesPerDeliveryMax = 1 << 20

    /// The size at which a load for live watches ends after the current revision.
    public var bytesPerLoadMax = 4 << 20

    /// The evicted bytes above which a delivery of several events omits them, if its stream allows that.
    public var omittedBytesMin = 2 << 20

    /// The evicted bytes that any other delivery may need; a revision cannot be split, so more cancels the watch.
    public var loadedBytesMax = 256 << 20

    public init() {}
}
