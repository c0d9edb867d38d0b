internal import MartletCacheStore
internal import MartletController
internal import MartletModel

/// What a session needs to find the node of a key.
final class Routing: Sendable {
    let ownership: CacheOwnership
    let rules: TenantRules

    /// Whether a member of the cache runs 0.2.0, which spreads a tenant's keys over all members.
    let hasOldMembers: Bool
    fileprivate let backing: Backing?
    fileprivate let tenant: TenantID

    /// `CacheState`'s count of rule changes at the time.
    fileprivate let version: UInt64

    fileprivate init(of tenant: TenantID, under rules: TenantRules, in state: CacheState) {
        (self.tenant, self.rules, ownership) = (tenant, rules, state.leases.ownership)
        (hasOldMembers, version) = (state.hasOldMembers, state.rulesVersion)
        backing = state.partitions[tenant]?.backing
    }

    /// The node that holds the tenant's volatile and backed keys; the cache must have members.
    var owner: NodeID { ownership.owners[tenant.cachePartition].node }

    func owner(of key: CacheKey) -> NodeID {
        hasOldMembers ? ownership.owners[key.partition].node : owner
    }

    /// Whether the cached copies of backed keys may be served.
    func isCoherent(at now: Moment) -> Bool { backing?.isCoherent(at: now.instant) == true }
}

/// Everything that the ``StripedLock`` guards.
final class CacheState {
    enum Execution {
        case done(BatchResult)
        case rulesDiffer

        /// The batch needs a keyspace, or else volatile keys whose last writes await a commit.
        case waits(for: Backing, isHeld: Bool)
    }

    struct Counters {
        var invalidated: UInt64 = 0

        /// The volatile keys that were lost when their owner changed.
        var moved: UInt64 = 0
    }

    /// How a tenant's keys are kept in memory; it stays while the rules are being read again.
    struct Partition: Sendable {
        let rules: TenantRules
        let ranges: [BackedRange]
        let backing: Backing?
    }

    let store: Store
    let scripts: ScriptEngine
    var leases: PartitionLeases
    var hasOldMembers = false
    var partitions: [TenantID: Partition] = [:]
    var counters = Counters()
    var lostWrites = LostWrites()
    var earlyFlush = EarlyFlush()

    /// Until when a tenant's writes are not delayed, because its keyspaces or rules are about to change.
    var flushHolds: [TenantID: Instant] = [:]

    /// Set once the node is stopping: when it last waited for its turn to leave, or sent keys.
    var leavingAt: Instant?

    /// Whether the node is connected to those that it needs to hand over its keys.
    var reachesHeirs = false

    /// Nil while the cluster has only one tenant.
    var timeShares: TimeShares?

    /// The lease by the time of day, because the monotonic clock stands still in a suspended machine.
    private var leaseEndMilliseconds: Int64 = 0

    /// A tenant's commands wait while it has no entry.
    private var rules: [TenantID: TenantRules] = [:]
    fileprivate private(set) var rulesVersion: UInt64 = 0

    /// The rounds whose volatile writes await their commit; no other command may see those.
    private var heldRounds: [TenantID: MemoryRound] = [:]

    init(store: Store, leases: PartitionLeases, scripts: ScriptEngine) {
        self.scripts = scripts
        self.store = store
        self.leases = leases
    }

    func renewLease(readStartedAt start: Moment) {
        leases.renew(readStartedAt: start.instant)
        lostWrites.noteRenewal(readStartedAt: start.instant)
        leaseEndMilliseconds =
            start.milliseconds + Int64(PartitionLeases.leaseNanoseconds / 1_000_000)
    }

    /// Whether the node's metadata was confirmed recently enough to act on it.
    func hasLease(at now: Moment) -> Bool {
        leases.isCurrent(at: now.instant) && now.milliseconds < leaseEndMilliseconds
    }

    /// The epoch in which this node got the tenant's keys; nil if it may not serve them now.
    func tenure(of tenant: TenantID, at now: Moment) -> UInt64? {
        hasLease(at: now) ? leases.tenure(of: tenant.cachePartition, at: now.instant) : nil
    }

    func flushPermission(
        for tenant: TenantID,
        since: UInt64,
        at now: Moment
    ) -> PartitionLeases.FlushPermission {
        let permission = leases.flushPermission(
            for: tenant.cachePartition,
            since: since,
            at: now.instant
        )
        return permission == .granted && !hasLease(at: now) ? .postponed : permission
    }

    func mayDelayWrites(of tenant: TenantID, at now: Instant) -> Bool {
        leavingAt == nil && earlyFlush.allowsDelay(at: now) && now >= flushHolds[tenant] ?? .zero
    }

    /// Nil until the tenant's rules are known.
    func routing(for tenant: TenantID) -> Routing? {
        rules[tenant].map { Routing(of: tenant, under: $0, in: self) }
    }

    func ranges(of tenant: TenantID) -> [BackedRange] { partitions[tenant]?.ranges ?? [] }

    func setRules(_ latest: TenantRules?, of tenant: TenantID) {
        guard rules[tenant] !== latest else { return }
        rules[tenant] = latest
        rulesVersion += 1
    }

    func remove(_ tenant: TenantID) {
        setRules(nil, of: tenant)
        (partitions[tenant], flushHolds[tenant], heldRounds[tenant]) = (nil, nil, nil)
        scripts.flush(tenant)
        store.remove(tenant)
        timeShares?.remove(tenant)
    }

    /// Whether a session that knows `routing` may execute a command on a volatile key without a batch.
    ///
    /// It may not write while the store `isFull`.
    func serves(by routing: Routing, at now: Moment) -> Bool {
        routing.version == rulesVersion && tenure(of: routing.tenant, at: now) != nil
            && (heldRounds.isEmpty || heldRounds[routing.tenant] == nil)
            && timeShares?.mustWait(routing.tenant, at: now.instant) != true
    }

    /// Nil if the batch has reached its keys' owner, under the same rules.
    func refusal(of batch: Batch, at now: Moment) -> Execution? {
        guard let since = tenure(of: batch.tenant, at: now), since <= batch.epoch else {
            return .done(.rejected)
        }
        return rules[batch.tenant]?.fingerprint == batch.rules ? nil : .rulesDiffer
    }

    /// Executes the first units of a batch that need no keyspace, through a view of the store.
    func execute(_ batch: Batch, on view: Store, at now: Moment) -> Execution {
        let tenant = batch.tenant
        if let refusal = refusal(of: batch, at: now) { return refusal }
        guard timeShares?.mustWait(tenant, at: now.instant) != true else { return .done(.rejected) }
        let (partition, isHeld) = (partitions[tenant], heldRounds[tenant] != nil)
        let round = MemoryRound(
            on: view,
            of: tenant,
            now: now.milliseconds,
            ranges: partition?.ranges ?? [],
            usesCopies: partition?.backing?.isCoherent(at: now.instant) == true
        )
        if !isHeld, let result = round.execute(batch, scripts: scripts) { return .done(result) }
        return partition?.backing.map { .waits(for: $0, isHeld: isHeld) } ?? .done(.rejected)
    }

    func hold(_ round: MemoryRound, of tenant: TenantID) { heldRounds[tenant] = round }

    /// Ends a hold, if there is one, with the outcome of its commit.
    func release(_ tenant: TenantID, isStored: Bool, isCertain: Bool) {
        guard let round = heldRounds.removeValue(forKey: tenant), !isStored else { return }
        counters.invalidated += UInt64(round.rollBack(isCertain: isCertain))
    }

    func dropKeys(of tenant: TenantID) {
        heldRounds[tenant] = nil
        counters.moved += UInt64(store.drop(tenant))
    }

    /// Removes some keys for the tenant's next owner; nil if they must wait for a commit.
    func takeKeys(of tenant: TenantID, byteCount: Int, at now: Moment) -> KeyPage? {
        guard heldRounds[tenant] == nil else { return nil }
        let rules = partitions[tenant]?.rules
        let page = store.takeKeys(of: tenant, byteCount: byteCount, now: now.milliseconds) {
            rules?.keepsInMemory($0) != false
        }
        counters.moved += UInt64(page.lostCount)
        if page.isLast { dropKeys(of: tenant) }
        return page
    }

    /// Stores the keys that a former owner has sent to the tenure that began in `epoch`.
    func restore(_ page: KeyPage, in epoch: UInt64, at now: Moment) {
        guard leases.acceptsKeys(of: page.tenant.cachePartition, in: epoch) else {
            return counters.moved += UInt64(page.keys.count)
        }
        let rules = partitions[page.tenant]?.rules
        let lostCount = store.restore(page, now: now.milliseconds) {
            rules?.keepsInMemory($0) != false
        }
        counters.moved += UInt64(lostCount)
    }
}
