internal import MartletStreams

/// The timeouts and capacities of the coordinator service.
enum CoordinatorServiceLimits {
    /// How long a request waits for its ID's previous transaction before it gets CONCURRENT_TRANSACTIONS.
    static let concurrentTransactionNanoseconds: UInt64 = 500_000_000

    /// Requests that wait like that at one coordinator; further ones get the error at once.
    static let delayedRequestsMax = 10_000

    /// Producers whose latest connection one coordinator remembers.
    static let fencedProducersMax = 100_000

    /// The delay before markers that were not written are sent again.
    static let markerRetryNanoseconds: UInt64 = 100_000_000

    /// The time between two checks for expired members of share groups.
    static let shareSessionCheckMilliseconds: Int64 = 1_000

    /// Bytes of a share group's stored ID in a peer message.
    static let shareGroupIDBytesMax = 2_048

    /// The size of each coordinator's range of producer IDs.
    static let producersPerCoordinator = CoordinatorState.producerIDCount
}
