internal import MartletCacheCluster
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import Synchronization

/// Gives the `OwnershipKeeper` access to the node's cache, under the cache's lock.
struct LocalPartitions: PartitionHolder {
    let node: CacheNode

    var holdsPartitions: Bool { node.settings.holdsPartitions }
    var isLeaving: Bool { node.state.read { $0.stage == .leaving } }
    var now: Instant { node.now().instant }

    var hasLease: Bool {
        let now = node.now()
        return node.state.read { $0.hasLease(at: now) }
    }

    func withLeases<Value: Sendable>(
        _ body: @Sendable (inout PartitionLeases, Store) -> Value
    ) -> Value {
        node.state.withLock { state in
            let store = state.store
            return body(&state.leases, store)
        }
    }

    func renewLease(readStartedAt start: Instant, milliseconds: Int64) {
        let start = Moment(start, milliseconds: milliseconds)
        node.state.withLock { $0.renewLease(readStartedAt: start) }
    }

    func handOver(_ partitions: [Int], lostIn epoch: UInt64, droppedKeys: Int) {
        node.state.withLock { $0.counters.moved += UInt64(droppedKeys) }
        Task { [node, backings = node.backings] in
            await Backing.drain(backings)
            node.state.withLock { $0.leases.finishHandovers(of: partitions, lostIn: epoch) }
        }
    }

    func retainTenants(in tenancy: Tenancy) { node.retainTenants(in: tenancy) }

    func suspendRules() { node.suspendRules() }
}
