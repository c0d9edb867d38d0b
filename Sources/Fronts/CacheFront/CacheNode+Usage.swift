internal import MartletCacheStore
public import MartletController
internal import Synchronization

extension CacheNode {
    /// The memory of a tenant's keys on this node, for its usage records.
    public func byteCount(of tenant: TenantID) -> Int {
        guard settings.holdsPartitions else { return 0 }
        return state.withLock {
            let usage = $0.store.usage(of: tenant)
            return usage.keys == 0 ? 0 : usage.bytes
        }
    }
}
