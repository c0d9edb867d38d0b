internal import MartletCacheStore
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Tells each `Backing` how much of its tenant's storage quota is used outside each keyspace.
///
/// The tenant's total would not do: it still counts the keyspace's history seconds after a compaction.
struct StorageGauge {
    private static let intervalNanoseconds: UInt64 = 1_000_000_000

    private var due = Instant.zero

    mutating func tick(_ shard: Shard, _ node: CacheNode, at now: Instant) {
        guard now >= due, let image = shard.metadata else { return }
        due = now + Self.intervalNanoseconds
        let limited = node.backings.filter {
            image.tenancy[$0.tenant]?.quotas[.storageBytes] != nil
        }
        guard !limited.isEmpty else { return }
        let sizes = shard.controlPlane.loads.reportedSizes
        var totals: [TenantID: Int] = [:]
        for (group, byteCount) in sizes {
            guard let tenant = image.storageOwner(of: group) else { continue }
            totals[tenant.id, default: 0] += byteCount
        }
        for backing in limited {
            guard let tenant = image.tenancy[backing.tenant] else { continue }
            var elsewhere: [String: Int] = [:]
            for range in node.state.read({ $0.ranges(of: tenant.id) }) {
                guard let own = image.keyspace(named: tenant.qualify(range.keyspace)) else {
                    continue
                }
                elsewhere[range.keyspace] = max(
                    0,
                    totals[tenant.id, default: 0] - sizes[own.group, default: 0]
                )
            }
            backing.bytesElsewhere = elsewhere
        }
    }
}
