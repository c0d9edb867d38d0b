public import MartletCacheStore
internal import MartletController
public import MartletEnvironment
internal import MartletFormats
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime
public import MartletOperations
internal import Synchronization

/// A reading of both clocks.
public struct Moment: Sendable {
    let instant: Instant

    /// Since the Unix epoch.
    let milliseconds: Int64

    public init(_ instant: Instant, milliseconds: Int64) {
        self.instant = instant
        self.milliseconds = milliseconds
    }
}

/// One node's share of the cache, which the fronts of all its shards use (docs/design/cache.md).
///
/// Locks guard the store together with the leases and rules that say whether a key may be served, so a
/// command runs on the thread that read it.
public final class CacheNode: Sendable {
    public struct Settings: Sendable {
        /// Whether the node has a cache listener, and so holds partitions.
        public var holdsPartitions = false
        public var memoryBytes = 64 << 20
        public var eviction = EvictionPolicy.Kind.expiring

        /// The requests and replies that all connections together may hold.
        public var bufferBytes = 256 << 20
        public var bufferPool: MemoryPool?

        /// The connections that tenants divide.
        public var tenantConnectionsMax = Int(Int32.max)

        /// The memory of the whole node, of which scripts get a share.
        public var nodeBytes = Int.max
        public var scriptPool: MemoryPool?

        /// The etcd front's limits, within which the transactions of backed prefixes stay.
        public var transactionOperationsMax = 128
        public var transactionBytesMax = 1 << 20
        public var version = ""
        public var shardCount = 1
        public var listeners: [CacheListener] = []

        public init() {}

        /// The limit on one reply, which any stored value fits.
        var replyBytesMax: Int {
            min(Batch.replyBytesMax, max(Store.valueBytesMax + (1 << 20), nodeBytes / 8))
        }

        /// Caps a request, a transaction and a new string, each of which is held about eight times on its way.
        var inputBytesMax: Int { min(Batch.replyBytesMax, nodeBytes / 32 + (1 << 20)) }

        /// No request carries more, so only what a command generates can exceed it on a small node.
        var stringBytesMax: Int { min(Store.valueBytesMax, inputBytesMax) }

        /// Each argument of a command takes up to 512 bytes while it runs.
        var argumentsMax: Int {
            min(RequestParser.argumentsMax, MemoryPools.largeWorkBytes(ofTotal: nodeBytes) / 512)
        }

        /// More stripes make two shards meet less often, and locking all of them dearer.
        var stripeCount: Int {
            shardCount == 1 ? 1 : shardCount == 2 ? 8 : shardCount <= 4 ? 16 : 32
        }
    }

    let settings: Settings

    /// See `Settings.inputBytesMax`.
    let inputBytesMax: Int
    let now: @Sendable () -> Moment
    let state: StripedLock
    let buffers: SharedBudget
    let tenantConnections: SharedBudget
    let audience = Audience()

    /// When a client of any shard last waited for `buffers`, or was closed for lack of them.
    private let shortageAt = Mutex<Instant?>(nil)

    /// The published messages that other nodes have yet to acknowledge; publishers wait beyond it.
    let messageBacklog = SharedBudget(limit: 8 << 20)

    /// Indexed by shard.
    let traffic: [Traffic]
    let scripts: ScriptEngine

    /// For scripts that wait for the disk, which would hold up the shards in the other engine.
    let offShardScripts: ScriptEngine

    /// The threads for long rounds of durable prefixes; nil uses the readers.
    let longRounds: (any Workers)?
    public let longRoundMemory = WorkGate()
    let mover = Mover()
    public let splitAdvice = SplitAdvice()
    private let rules = Mutex(RuleFollowers())

    /// The memory of the volatile and backed keys; it takes no lock.
    public let storedBytes: @Sendable () -> Int

    public var memoryGauge: MemoryGauge { MemoryGauge(.cacheBuffers, buffers) }

    func noteShortageOfBuffers() { shortageAt.withLock { $0 = now().instant } }

    /// Whether there has been a shortage since about the last search for slow clients.
    func wasShortOfBuffers(at now: Instant) -> Bool {
        shortageAt.withLock { $0.map { now < $0 + 2 * Limits.sheddingNanoseconds } ?? false }
    }

    public init(
        _ settings: Settings,
        id: NodeID,
        seed: UInt64,
        longRounds: (any Workers)? = nil,
        now: @escaping @Sendable () -> Moment
    ) {
        self.settings = settings
        inputBytesMax = settings.inputBytesMax
        self.now = now
        self.longRounds = longRounds
        traffic = (0..<settings.shardCount).map { _ in Traffic(startedAt: now().instant) }
        scripts = ScriptEngine(nodeBytes: settings.nodeBytes, in: settings.scriptPool)
        offShardScripts = ScriptEngine(
            nodeBytes: settings.nodeBytes,
            in: settings.scriptPool,
            beside: scripts
        )
        buffers = SharedBudget(limit: settings.bufferBytes, in: settings.bufferPool)
        tenantConnections = SharedBudget(limit: settings.tenantConnectionsMax)
        let policy = EvictionPolicy(settings.eviction, seed: seed)
        let store = Store(
            limitBytes: settings.memoryBytes,
            policy: policy,
            stripeCount: settings.stripeCount
        )
        (store.replyBytesMax, store.stringBytesMax) = (
            settings.replyBytesMax, settings.stringBytesMax
        )
        store.serve(audience)
        storedBytes = store.usageReader
        state = StripedLock(
            CacheState(store: store, leases: PartitionLeases(node: id), scripts: scripts)
        )
    }

    public var front: FrontFactory { { CacheFront($0, node: self) } }

    /// The node's tenures at this moment.
    public var leases: PartitionLeases { state.read { $0.leases } }

    /// Connects the cache to the keyspaces; it must be called before the shards start.
    public func start(with keyspaces: SystemKeyspaces) {
        let views = keyspaces.cache(of: PrefixView.self, in: .cache)
        rules.withLock { $0.views = views }
    }

    /// Flushes and hands over the node's keys for as long as that proceeds; the etcd front must still be serving.
    public func leave() async {
        guard settings.holdsPartitions else { return }
        let start = now().instant
        state.withLock { $0.leavingAt = start }
        await Backing.drain(backings)
        let flushed = now()
        let grace: UInt64 =
            state.read { $0.hasLease(at: flushed) } ? PartitionLeases.leaseNanoseconds : 0
        while !Task.isCancelled, now().instant < endOfLeaving(since: flushed.instant, grace: grace)
        {
            try? await Runtime.sleep(for: .milliseconds(10))
        }
    }

    /// When to stop waiting, which is later while keys can still be handed over, even without a lease.
    private func endOfLeaving(since start: Instant, grace: UInt64) -> Instant {
        state.withLock { state -> Instant in
            guard !state.leases.hasLeft, let activeAt = state.leavingAt else { return .zero }
            let hasKeys: Bool = state.leases.unsentEpoch != nil || state.store.keyCount > 0
            let isPatient: Bool = hasKeys && state.reachesHeirs
            return max(activeAt, start) + (isPatient ? PartitionLeases.patienceNanoseconds : grace)
        }
    }

    /// Ends all work on keyspaces; what has not been flushed by now is lost.
    public func stop() async {
        await mover.stop()
        for follower in rules.withLock({ $0.stop() }) { await follower.stop() }
        state.withLock { $0.lostWrites.noteStop() }
    }

    /// Begins or prolongs an `EarlyFlush`, and returns whether it has written all that it can.
    func flushEarly() -> Bool {
        let now = now().instant
        let progress = state.withLock { $0.earlyFlush.request(at: now) }
        guard progress == .begun else { return progress == .finished }
        Runtime.task {
            await Backing.drain(backings)
            state.withLock { $0.earlyFlush.finish() }
        }
        return false
    }

    var views: ViewCache<PrefixView>? { rules.withLock { $0.views } }

    /// Reads a tenant's prefix rules, for the first time or again.
    func refreshRules(of tenant: TenantID) {
        rules.withLock { $0.follower(of: tenant, on: self) }?.refresh()
    }

    /// Holds back the commands of a tenant, or of all, until its rules have been read again.
    func suspendRules(of tenant: TenantID? = nil) {
        for follower in rules.withLock({ $0.followers.valuesByKey })
        where tenant == nil || follower.tenant == tenant {
            follower.suspend()
        }
    }

    /// Forgets the keys, rules and counters of the tenants that have been deleted.
    ///
    /// One in the trash keeps its write-back buffers, which a node that missed the flush may have filled.
    func retainTenants(in tenancy: Tenancy) {
        for shard in traffic { shard.retainTenants(in: tenancy) }
        state.withLock {
            $0.timeShares = tenancy.dividesBudgets ? $0.timeShares ?? TimeShares() : nil
        }
        let delaying = backings.map(\.tenant).filter { tenant in
            state.read { $0.ranges(of: tenant) }.contains { $0.delayMilliseconds != nil }
        }
        let isGone = { (follower: RuleFollower) in
            tenancy[follower.tenant] == nil
                && !(tenancy.isInTrash(follower.tenant) && delaying.contains(follower.tenant))
        }
        // A handover brings keys without their tenant's rules being followed.
        let followed = rules.withLock { Set($0.followers.keys) }
        state.withLock { state in
            for tenant in state.store.tenants
            where tenancy[tenant] == nil && !followed.contains(tenant) {
                state.remove(tenant)
            }
        }
        for follower in rules.withLock({ $0.remove(where: isGone) }) {
            Runtime.task {
                await follower.stop()
                state.withLock { $0.remove(follower.tenant) }
                offShardScripts.flush(follower.tenant)
            }
        }
    }

    /// Charges work that has just ended to a tenant's share of the time, if it was costly.
    func chargeTime(since start: Instant, to tenant: TenantID) {
        let end = now().instant
        guard end >= start + TimeShares.costlyNanoseconds else { return }
        state.withLock {
            $0.timeShares?.charge(tenant, from: start, to: end)
            BudgetDelay.cache.note(if: $0.timeShares?.mustWait(tenant, at: end) == true)
        }
    }

    /// Whether a tenant has used up its share of the time for now.
    func mustWait(_ tenant: TenantID, at now: Moment) -> Bool {
        state.read { $0.timeShares?.mustWait(tenant, at: now.instant) == true }
    }

    /// The keys of one commit, of which the fence takes one, and the size of one key with its value.
    var commitLimits: (keys: Int, bytes: Int) {
        (
            max(settings.transactionOperationsMax, DirectRequest.largeLimits.operations) - 1,
            settings.transactionBytesMax - 1_024
        )
    }
}

/// The followers of the tenants that have used the cache on this node.
private struct RuleFollowers {
    /// Nil before the node has started and after it has stopped.
    var views: ViewCache<PrefixView>?
    private(set) var followers: [TenantID: RuleFollower] = [:]

    mutating func follower(of tenant: TenantID, on node: CacheNode) -> RuleFollower? {
        if followers[tenant] == nil, let views {
            followers[tenant] = RuleFollower(tenant, views: views, node: node)
        }
        return followers[tenant]
    }

    mutating func remove(where isGone: (RuleFollower) -> Bool) -> [RuleFollower] {
        followers.valuesByKey.filter(isGone).compactMap { followers.removeValue(forKey: $0.tenant) }
    }

    mutating func stop() -> [RuleFollower] {
        views = nil
        return remove { _ in true }
    }
}
