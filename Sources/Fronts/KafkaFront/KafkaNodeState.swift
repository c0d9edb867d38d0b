internal import MartletGroups
public import MartletNodeRuntime
internal import Synchronization

/// The state that the Kafka fronts of one node share across their threads.
public final class KafkaNodeState: Sendable {
    let settings: KafkaFrontSettings

    /// Nil on a node without an object store.
    let tiering: TieringSettings?

    /// Nil on a node without a schema registry, where no schema ID is registered.
    let schemas: (any SchemaIDVerifier)?

    /// Buffered requests and unsent responses together.
    let bufferBudget: SharedBudget
    let responseBudget: SharedBudget
    let validationBudget: SharedBudget
    let verificationBudget: SharedBudget
    let tenantConnections: SharedBudget
    let addresses = AddressCounts()

    /// The connections from the node's own address that `addresses` leaves out.
    let localReserve = AddressCounts()

    /// Requests that are being served, such as fetches that wait for records.
    let pendingBudget: SharedBudget

    /// Input without a claim on the buffers: small requests, the last read before a pause, and all at a close.
    let unclaimedBudget: SharedBudget

    /// Produce requests in progress, beyond which those with acks=0 wait.
    let producingBudget: SharedBudget

    let congestedJournals = CongestedJournals()
    let unsupportedRequests: UnsupportedRequestLog
    let log: Log

    /// The home shard's metadata version, which the other shards reach a moment later.
    let metadataVersion = Atomic<UInt64>(0)

    private let connectionCount = Atomic(0)
    private let lastConnectionID = Atomic<UInt64>(0)

    public init(
        settings: KafkaFrontSettings,
        tiering: TieringSettings? = nil,
        schemas: (any SchemaIDVerifier)? = nil,
        log: Log = .silent
    ) {
        self.settings = settings
        self.tiering = tiering
        self.schemas = schemas
        self.log = log
        unsupportedRequests = UnsupportedRequestLog(log)
        tenantConnections = SharedBudget(limit: settings.tenantConnectionsMax)
        let pools = settings.pools
        bufferBudget = SharedBudget(limit: settings.bufferBytesMax, in: pools.connections)
        let unclaimedBytes = 2 * settings.bufferBytesMax
        unclaimedBudget = SharedBudget(
            limit: unclaimedBytes,
            in: pools.connections,
            atLeast: unclaimedBytes
        )
        producingBudget = SharedBudget(
            limit: min(settings.bufferBytesMax / 2, Limits.producingBytesMax)
        )
        pendingBudget = SharedBudget(limit: settings.bufferBytesMax, in: pools.requests)
        responseBudget = SharedBudget(limit: settings.responseBytesMax, partOf: bufferBudget)
        validationBudget = SharedBudget(limit: settings.pendingBatchBytesMax, in: pools.unflushed)
        verificationBudget = SharedBudget(limit: settings.pendingBatchBytesMax, in: pools.unflushed)
    }

    var memoryGauges: [MemoryGauge] {
        [
            MemoryGauge(.kafkaBuffers, bufferBudget), MemoryGauge(.kafkaResponses, responseBudget),
            MemoryGauge(.kafkaRequests, pendingBudget),
            MemoryGauge(.pendingBatches, validationBudget),
            MemoryGauge(.pendingBatches, verificationBudget),
        ]
    }

    var nextConnectionID: UInt64 { lastConnectionID.load(ordering: .sequentiallyConsistent) + 1 }

    /// Counts a new connection and returns its ID, or nil if the node has reached its limit.
    func openConnection() -> UInt64? {
        guard connectionCount.add(1, ordering: .relaxed).newValue <= settings.connectionsMax else {
            closeConnection()
            return nil
        }
        return lastConnectionID.add(1, ordering: .sequentiallyConsistent).newValue
    }

    func closeConnection() { connectionCount.subtract(1, ordering: .relaxed) }
}
