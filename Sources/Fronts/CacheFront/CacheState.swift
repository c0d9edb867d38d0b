internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire

/// What a session needs to find the node and the keyspace of a key.
final class Routing: Sendable {
    let ownership: CacheOwnership
    let rules: TenantRules
    fileprivate let tenant: TenantID

    /// `CacheState`'s count of rule changes at the time.
    fileprivate let version: UInt64

    fileprivate init(
        ownership: CacheOwnership,
        rules: TenantRules,
        tenant: TenantID,
        version: UInt64
    ) {
        self.tenant = tenant
        self.ownership = ownership
        self.rules = rules
        self.version = version
    }
}

/// Everything that `CacheNode`'s lock guards.
struct CacheState {
    enum Execution {
        case done(BatchResult)
        case rulesDiffer
        case backed(Backing)
    }

    enum Stage {
        case running

        /// The node is about to stop, and so takes no more writes that it would have to flush.
        case flushing
        case leaving
    }

    struct Counters {
        var invalidated: UInt64 = 0
        var moved: UInt64 = 0
        var readThrough: UInt64 = 0
        var lostWrites: UInt64 = 0
    }

    let store: Store
    var leases: PartitionLeases
    var counters = Counters()

    var stage = Stage.running

    /// Nil while the cluster has only one tenant.
    var timeShares: TimeShares?

    /// The lease by the time of day, because the monotonic clock stands still in a suspended machine.
    private var leaseEndMilliseconds: Int64 = 0

    /// A tenant's commands wait while it has no entry.
    private var rules: [TenantID: TenantRules] = [:]
    private var rulesVersion: UInt64 = 0

    init(store: Store, leases: PartitionLeases) {
        self.store = store
        self.leases = leases
    }

    mutating func renewLease(readStartedAt start: Moment) {
        leases.renew(readStartedAt: start.instant)
        leaseEndMilliseconds =
            start.milliseconds + Int64(PartitionLeases.leaseNanoseconds / 1_000_000)
    }

    /// Whether the node's metadata was confirmed recently enough to act on it.
    func hasLease(at now: Moment) -> Bool {
        leases.isCurrent(at: now.instant) && now.milliseconds < leaseEndMilliseconds
    }

    func tenure(of partition: Int, at now: Moment) -> UInt64? {
        hasLease(at: now) ? leases.tenure(of: partition, at: now.instant) : nil
    }

    func flushPermission(
        for partition: Int,
        since: UInt64,
        at now: Moment
    ) -> PartitionLeases.FlushPermission {
        let permission = leases.flushPermission(for: partition, since: since, at: now.instant)
        return permission == .granted && !hasLease(at: now) ? .postponed : permission
    }

    /// Nil until the tenant's rules are known.
    func routing(for tenant: TenantID) -> Routing? {
        rules[tenant].map {
            Routing(ownership: leases.ownership, rules: $0, tenant: tenant, version: rulesVersion)
        }
    }

    mutating func setRules(_ latest: TenantRules?, of tenant: TenantID) {
        guard rules[tenant] !== latest else { return }
        rules[tenant] = latest
        rulesVersion += 1
    }

    mutating func remove(_ tenant: TenantID) {
        setRules(nil, of: tenant)
        for partition in 0..<CacheOwnership.partitionCount {
            store.drop(partition: partition, of: tenant)
        }
    }

    /// Whether a session that knows `routing` may execute a command on the key without a batch.
    func serves(_ key: CacheKey, by routing: Routing, at now: Moment) -> Bool {
        routing.version == rulesVersion && tenure(of: key.partition, at: now) != nil
            && timeShares?.mustWait(routing.tenant, at: now.instant) != true
    }

    func execute(_ operations: [Operation], of batch: Batch, at now: Moment) -> Execution {
        let isOwner = operations.allSatisfy { operation in
            tenure(of: operation.partition, at: now).map { $0 <= batch.epoch } ?? false
        }
        guard isOwner, timeShares?.mustWait(batch.tenant, at: now.instant) != true else {
            return .done(.rejected)
        }
        guard let rules = rules[batch.tenant], rules.fingerprint == batch.rules else {
            return .rulesDiffer
        }
        if let backing = operations[0].key.flatMap({ rules.backing(of: $0.bytes) }) {
            let isCached =
                backing.isCoherent(at: now.instant)
                && operations.allSatisfy { operation in
                    guard !operation.isWrite, let key = operation.key else { return false }
                    return store.contains(key, of: batch.tenant, now: now.milliseconds)
                }
            guard isCached else { return .backed(backing) }
        }
        return .done(store.execute(operations, of: batch, now: now.milliseconds))
    }
}
