internal import MartletController
public import MartletGroups
public import MartletStreams

/// The settings of a node's Kafka fronts; every limit applies to all its shards together.
public struct KafkaFrontSettings: Sendable {
    /// How long a login is valid before the client must re-authenticate (KIP-368); nil is no limit.
    public var sessionNanoseconds: UInt64?

    /// The directory that DescribeLogDirs and DescribeConfigs report.
    public var dataDirectory = ""

    /// The listener whose brokers and login rule the node's features get; nil if the node has none.
    public var featureListener: KafkaListener?

    /// Open connections; each costs a socket and a few kilobytes.
    public var connectionsMax = 20_000

    /// The connections that are divided among tenants, if there are several.
    public var tenantConnectionsMax = 20_000

    /// Bytes of buffered requests and unsent responses, at which large requests wait.
    public var bufferBytesMax = 1 << 30

    /// Bytes of unsent responses at which fetches return no records.
    public var responseBytesMax = 512 << 20

    /// Bytes of batches that wait for validation, and again for transaction verification.
    ///
    /// Beyond that, producers get a retriable error.
    public var pendingBatchBytesMax = 256 << 20

    /// The memory of fetch sessions, beyond which consumers are served without one.
    public var fetchSessionBytesMax =
        Limits.fetchSessionPartitionsMax * Limits.fetchSessionPartitionBytes

    /// Bytes of disk reads that share groups keep for their next acquisitions.
    public var shareCacheBytesMax = Limits.shareReadCacheBytesMax

    /// The node's pools, which lower these limits while other uses need the memory.
    public var pools = MemoryPools()

    /// Array elements in one request, each of which takes up to 2 KiB with its answer.
    var requestElementsMax: Int { min(Limits.elementsOfRequestMax, pools.largeWorkBytes >> 11) }

    /// The time between two retention checks of a node with few partitions.
    public var retentionCheckNanoseconds: UInt64 = 5_000_000_000

    /// The coordinators' settings, before the overrides of single consumer groups.
    public var groups = GroupSettings()
    public var transactions = TransactionSettings()

    public init() {}
}

extension KafkaFrontSettings {
    /// A restore or a mirror wraps the largest batch in an envelope, so it may send a little more.
    func produceBytesMax(for holder: BudgetHolder, isInternal: Bool) -> Int {
        let bytes = MemoryPools.produceBytesMax(
            ofTotal: pools.totalBytes,
            isDivided: holder != .soleTenant
        )
        return isInternal ? bytes + bytes / 8 : bytes
    }
}
