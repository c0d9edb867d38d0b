public import MartletCacheStore
public import MartletController
public import MartletModel

/// The keys and leases that an ``OwnershipKeeper`` manages: a node's cache, or the simulator's.
public protocol PartitionHolder {
    /// Whether the node has a cache listener.
    var holdsPartitions: Bool { get }

    /// Whether the node is about to stop, and wants its partitions reassigned.
    var isLeaving: Bool { get }

    /// The monotonic clock by which commands check the lease.
    var now: Instant { get }
    var hasLease: Bool { get }

    /// Runs `body` while no command executes.
    func withLeases<Value: Sendable>(
        _ body: @Sendable (inout PartitionLeases, Store) -> Value
    ) -> Value

    /// Extends the lease from the start of a read, which is also given in Unix milliseconds.
    func renewLease(readStartedAt start: Instant, milliseconds: Int64)

    /// Flushes the delayed writes of lost partitions, and then calls `PartitionLeases.finishHandovers`.
    func handOver(_ partitions: [Int], lostIn epoch: UInt64, droppedKeys: Int)

    /// Forgets the tenants that have been deleted.
    func retainTenants(in tenancy: Tenancy)

    /// Holds back commands until the prefix rules have been read again.
    func suspendRules()
}
