/// The fixed limits of the Kafka front; the adjustable ones are in ``KafkaFrontSettings`` and `BrokerLimit`.
public enum Limits {
    /// Bytes of a request that are allocated before they arrive, and that do not wait for buffers.
    static let smallRequestBytes = 64 * 1024

    /// What does not wait however many connections there are.
    static let smallRequestBytesMin = 8 * 1024

    /// While buffers are short: how often unfinished requests are checked, and how often in a row in vain.
    static let inputCheckNanoseconds: UInt64 = 1_000_000_000
    static let silentChecksMax = 5

    /// Requests of one connection whose responses have not been sent.
    ///
    /// The Java client has five in flight per connection; librdkafka has no limit.
    public static let requestsInFlightMax = 256

    /// Bytes of one connection's unanswered requests; a single one may be larger.
    ///
    /// It exceeds what a disk writes during one sync, so it does not limit a producer's throughput.
    static let unansweredBytesMax = 16 << 20

    /// The memory of a request in progress beside its bytes, and the size up to which a fetch may always wait.
    static let openRequestBytes = 1 << 10
    static let smallFetchBytes = 4 << 10

    /// A SCRAM client's first message, which is kept in several copies until its second.
    static let scramOpeningBytesMax = 4 << 10

    /// The unanswered bytes of a node's producers with acks=0: half of what a partition or a journal takes uncommitted.
    static let producingBytesMax = 32 << 20

    /// Bytes of one connection's queued responses and disk reads at which it is no longer read.
    public static let queuedBytesMax = 8 << 20

    /// Batches that one timestamp lookup decompresses in vain.
    ///
    /// The first one matches unless its header is wrong or the log starts inside it.
    static let batchesSearchedMax = 4

    /// The upper bound of a fetch's `max_wait_ms`.
    public static let fetchWaitMillisecondsMax: Int32 = 300_000

    /// The same while requests fill the memory; without any wait, consumers would spin.
    static let shortFetchWaitMilliseconds: Int32 = 100

    /// How often a fetch that waits for a linearizable read checks that the partition still has a leader.
    static let confirmationCheckNanoseconds: UInt64 = 100_000_000

    /// Partitions in all fetch sessions of a node, and the memory that each is counted for.
    public static let fetchSessionPartitionsMax = 400_000
    static let fetchSessionPartitionBytes = 512

    /// How long a fetch session must be unused before it can be evicted.
    ///
    /// This is Kafka's `min.incremental.fetch.session.eviction.ms`.
    static let fetchSessionNanoseconds: UInt64 = 120_000_000_000

    /// How often a fetch session reads all its partitions, which is how it detects leader changes.
    static let fetchSessionRescanNanoseconds: UInt64 = 1_000_000_000

    /// Entries that a follower may lag and still be a preferred read replica.
    static let replicaLagEntriesMax: UInt64 = 10_000

    /// Array elements in one request; a fetch from the most single-partition topics has 400,000.
    static let elementsOfRequestMax = 1 << 19

    /// The retention check interval per partition, thousands of times what checking one takes.
    static let retentionCheckNanosecondsPerPartition: UInt64 = 2_500_000

    /// The most partitions that a shard checks, and so wakes for cleaning, in a single tick.
    static let partitionsCheckedAtOnceMax = 512

    /// The partitions that a shard with more checks per tick.
    static let partitionsCheckedPerTick = 64

    /// The longest time between two retention checks, however many partitions there are.
    static let retentionCheckNanosecondsMax: UInt64 = 300_000_000_000

    /// How long a client may keep its connection open after the server has shut down its side.
    static let lingerNanosecondsMax: UInt64 = 30_000_000_000

    /// Bytes of a response that are copied to the socket at a time, few enough to stay in the CPU cache.
    static let bytesPerBufferMax = 256 * 1024

    /// One fetch may take this fraction of the free response budget: 16 MiB of the default.
    static let responseBudgetShares = 32

    /// How long a client may leave a response unread while the response budget is short.
    static let slowReaderNanoseconds: UInt64 = 5_000_000_000

    /// The first ID of idempotent producers, above those that transaction coordinators assign.
    static let idempotentProducersFirst: Int64 = 1 << 61

    /// The upper bound of an ElectLeaders request's timeout.
    static let electionNanosecondsMax: UInt64 = 10_000_000_000

    /// How long a request waits for the node to catch up before its connection is closed.
    static let catchUpNanosecondsMax: UInt64 = 6_000_000_000

    /// How long a client may take to authenticate on a listener that requires it.
    static let loginNanosecondsMax: UInt64 = 30_000_000_000

    /// Users that one request can alter.
    static let usersAlteredAtOnceMax = 1_000

    /// How long a request waits for an election before it is answered with what is known.
    static let deferralNanoseconds: UInt64 = 10_000_000_000

    /// The longest wait of CreateTopics and CreatePartitions for leaders, whatever their timeout.
    static let creationNanosecondsMax: UInt64 = 300_000_000_000

    /// How long listings wait for a new group's first leader.
    static let firstElectionNanoseconds: UInt64 = 3_000_000_000

    /// Deferred requests of one shard, each checked on every tick; further ones are answered at once.
    static let deferredRequestsMax = 10_000

    /// Keys in a FindCoordinator request that can be deferred.
    static let coordinatorsAwaitedMax = 10

    /// The size above which a Produce request is bulk work, which an overloaded shard postpones first.
    static let bulkRequestBytes = 64 << 10

    /// The longest that a quota delays one request; clients time out after 30 seconds.
    static let throttleNanosecondsMax: UInt64 = 20_000_000_000

    /// How often a delayed request is checked, because its quota may have been raised.
    static let throttleRecheckNanoseconds: UInt64 = 500_000_000

    /// Connections from a node's own address that `max.connections` does not count: enough for an admin's tools.
    static let reservedLocalConnections = 16

    /// Callers whose visible topics are cached for their subscription patterns.
    static let visibleCatalogsMax = 1_000

    /// A node's log lines about unsupported requests in one period.
    static let unsupportedRequestLinesMax = 10
    static let unsupportedRequestPeriodNanoseconds: UInt64 = 60_000_000_000

    /// Bytes of a client ID in the log.
    static let loggedClientIDBytesMax = 128

    /// Characters of an audit event's resource, which clients choose.
    static let auditResourceLengthMax = 1_024
}
