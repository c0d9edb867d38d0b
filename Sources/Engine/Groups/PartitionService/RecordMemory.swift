public import MartletController
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// Keeps the records in memory within the budget that all partitions of a node share.
///
/// Above about half of it, partitions free what is in segments, except for an equal share for consumers near
/// the end of the log, and those that hold the most are flushed. Each shard frees in proportion to its use.
/// What a leader frees goes to the `RecordCache` first.
///
/// Where many partitions share the memory, a snapshot costs the disk as much as a flush, so most short flushes
/// go without one (docs/design/groups.md). The partition then owes a snapshot, which a later flush takes.
public final class RecordMemory {
    /// The longest log that counts as part of its replica's fixed memory.
    private static let freeLogBytes = 4 << 10

    private let engine: ReplicationEngine
    private let table: PartitionTable
    private let resources: NodeResources
    private let cluster: ClusterState
    private let settings: PartitionSettings
    private let journalBudget: JournalBudget

    private let poolCharge: PoolCharge
    private var cache: RecordCache

    /// What the pool granted at the last tick; only pausing and flushing follow it, not rejection.
    private var budget: Int

    /// The sum of this shard's `chargedBytes`.
    private(set) var shardBytes = 0

    /// The flushed records that a partition may keep, and the node's partitions with records in memory, as of
    /// the last shortage.
    private var share: Int
    private var holderCount = 0

    /// Whether a flush for lack of memory was in progress at the last tick.
    private var isFlushing = false

    /// When a snapshot was last deferred; nil once all owed snapshots have been requested.
    private var lastDeferral: Tick?

    init(
        _ engine: ReplicationEngine,
        table: PartitionTable,
        resources: NodeResources,
        cluster: ClusterState,
        settings: PartitionSettings
    ) {
        self.engine = engine
        self.table = table
        self.resources = resources
        self.cluster = cluster
        self.settings = settings
        (budget, share) = (settings.recordMemoryBytes, settings.recordMemoryBytes / 4)
        poolCharge = PoolCharge(to: resources.pools.unflushed)
        cache = RecordCache(
            table: table,
            resources: resources,
            nodeBytesMax: settings.recordCacheBytes
        )
        journalBudget = JournalBudget(engine, cluster: cluster)
        engine.journal.share(resources.coordination)
        engine.journal.share(resources.writeLoad)
        engine.logThrottle.share(resources.heldLogs)
        engine.flow.limitMemory(to: settings.recordMemoryBytes, shardCount: resources.shardCount)
    }

    /// Whether records come faster than the disk takes them, so that producers should be paused.
    ///
    /// It is false on a full disk, which producers should rather hear of. The last sixth of the budget is for
    /// records in flight, which count only once they are applied.
    public var isShort: Bool { resources.recordBytes > budget / 6 * 5 && isDiskWritable }

    /// Nil unless this shard's journal or a follower is so far behind that some producers should be paused.
    public var journalCongestion: JournalCongestion? {
        journalBudget.producerCongestion.flatMap { isDiskWritable ? $0 : nil }
    }

    /// Whether a tenant holds so little that its records are taken although memory is short.
    ///
    /// Tenants divide one and a half budgets, which stays below the point at which producers are rejected.
    public func hasShare(for holder: BudgetHolder) -> Bool {
        guard case .tenant(let tenant) = holder else { return false }
        let (used, held) = (resources.recordBytes, resources.recordBytes(of: tenant))
        return holder.available(limit: budget / 2 * 3, used: used, held: held) > 0
    }

    /// Whether pausing was not enough, so that producers must be rejected.
    public var isFull: Bool {
        resources.recordBytes > budgetMax * PartitionLimits.recordMemoryExcess
    }

    /// The length that the journal reaches from partitions alone, when each is flushed in its turn.
    public var journalBytes: Int {
        let deferred = lastDeferral == nil ? 0 : settings.snapshotAgeInRecordMemories + 1
        return budgetMax * (PartitionLimits.recordMemoryExcess + deferred)
    }

    /// Whether flushes are falling behind.
    ///
    /// Producers that do not wait for the disks then do, which keeps anyone from being paused for
    /// seconds.
    var isFilling: Bool { resources.recordBytes > budget / 4 * 3 }

    /// Whether a follower has memory for an append.
    ///
    /// Leaders continue with any majority, and wait for a slow node only briefly. An append is
    /// dropped only while memory is being freed, or the partition's flushes fail; otherwise there would be
    /// nothing to wait for. It is also dropped if its tenant has filled its share of the journal's queue,
    /// which the others need.
    func accepts(_ append: AppendEntries, in replica: Replica, for holder: BudgetHolder) -> Bool {
        let lacksMemory = isFlushing && resources.recordBytes > budget && !hasShare(for: holder)
        guard lacksMemory || isStalled(replica) || isQueueFull(for: holder),
            append.entries.contains(where: { $0.kind == .command })
        else { return true }
        engine.context.counters.appendsDeclined += 1
        return false
    }

    /// Whether a few records may stay in memory.
    ///
    /// The rests of very many partitions could fill it for good.
    func mayKeepRest(of machine: PartitionMachine) -> Bool {
        let groupCount = engine.replicas.count * resources.shardCount
        return machine.unflushedByteCount <= budget / PartitionLimits.recordRestsShare / groupCount
    }

    /// Decides whether a flush for lack of memory goes without a snapshot.
    func defersSnapshot(of machine: PartitionMachine, in replica: Replica) -> Bool {
        let ageMax = budgetMax * settings.snapshotAgeInRecordMemories / resources.shardCount
        guard let savedAt = replica.snapshots.savedAt,
            engine.snapshots.appliedBytes - savedAt < ageMax,
            replica.snapshots.bytesSince < PartitionLimits.shortFlushBytes,
            !replica.snapshots.hasOutgoing,
            !replica.raft.isDamaged, machine.flushOnlyAddsSegments
        else { return false }
        lastDeferral = engine.context.tick
        return true
    }

    func recount(_ machine: PartitionMachine, in replica: Replica) {
        if machine.payer.version != cluster.version {
            charge(0, to: machine)
            machine.payer = (cluster.image.holder(of: replica.id), cluster.version)
        }
        // The log also holds deleted records, duplicates and other commands. A short tail, and the
        // empty entries of elections, are part of what every replica costs.
        let unsaved = replica.snapshots.bytesSince > 0 ? replica.snapshots.unsavedLogBytes : 0
        let logBytes = replica.logMemoryBytes
        let tail = logBytes > Self.freeLogBytes ? min(logBytes, share) : 0
        cache.recount(machine)
        let uncached = machine.partition.byteCount - machine.cached.byteCount
        charge(max(uncached, unsaved, tail), to: machine)
    }

    func forget(_ machine: PartitionMachine) {
        charge(0, to: machine)
        cache.forget(machine)
    }

    /// Frees what a flush or snapshot has made durable, if memory is short.
    func didSave(_ machine: PartitionMachine, in replica: Replica) {
        // The log holds the same bytes as the partition. A follower that lacks them gets segments instead.
        replica.raft.compactLog(keeping: share)
        if resources.recordBytes > budget / 2 { release(machine, in: replica) }
        recount(machine, in: replica)
    }

    func tick() {
        poolCharge.set(shardBytes)
        budget = poolCharge.pool.limit(upTo: budgetMax, held: resources.recordBytes)
        resources.stateMemory.tick()
        cache.evict(at: engine.context.tick)
        freeMemory()
        // After the load has ended nothing else would request them, and a start would replay all of it.
        guard let last = lastDeferral,
            engine.context.tick > last + PartitionLimits.ticksUntilOwedSnapshots
        else { return }
        lastDeferral = nil
        for (_, replica) in table.all where replica.owesSnapshot {
            engine.snapshots.request(replica)
        }
    }

    private var budgetMax: Int { settings.recordMemoryBytes }

    private var isDiskWritable: Bool { !engine.journal.isFull && resources.diskPressure == .normal }

    /// Whether failed flushes have left more in memory than a leader with the same fault would have admitted.
    private func isStalled(_ replica: Replica) -> Bool {
        replica.snapshots.hasFailed && isDiskWritable
            && resources.recordBytes > budgetMax * (PartitionLimits.recordMemoryExcess + 1)
    }

    /// No flush can free the records that wait for the journal, so they have their own limit.
    private func isQueueFull(for holder: BudgetHolder) -> Bool {
        let limit = max(budget / resources.shardCount, ReplicationLimits.gatheredBytesMax)
        if engine.journal.queuedBytes > limit { return true }
        return holder != .soleTenant && isDiskWritable
            && journalBudget.congestion?.pauses(holder) == true
    }

    /// The use above which memory is freed.
    ///
    /// A few partitions free theirs at once, when a long flush ends. Many free it gradually and need less
    /// headroom, while their short flushes benefit from holding more.
    private var threshold: Int {
        holderCount < PartitionLimits.recordHoldersMany ? budget / 2 : budget / 8 * 5
    }

    private func charge(_ byteCount: Int, to machine: PartitionMachine) {
        let change = byteCount - machine.chargedBytes
        machine.chargedBytes = byteCount
        shardBytes += change
        resources.addRecordBytes(change, for: machine.payer.holder)
        precondition(shardBytes >= 0, "record memory was released twice")
    }

    /// Takes a partition's flushed records out of the budget; the caller must recount it.
    ///
    /// A follower's records are rarely read, and a small cache would hold less than the partitions' shares.
    private func release(_ machine: PartitionMachine, in replica: Replica) {
        guard let end = machine.segments.endOffset else { return }
        guard replica.isLeader, cache.nodeLimitBytes > budget / 4 else {
            return machine.release(before: end, keeping: share)
        }
        cache.add(machine, of: replica.id, at: engine.context.tick)
        cache.evict(at: engine.context.tick)
    }

    private func freeMemory() {
        isFlushing = false
        guard resources.recordBytes > threshold else { return }
        let holders = table.all.filter { $0.machine.chargedBytes > 0 }
        holderCount = resources.publish(holders.count, as: \.recordHolders, of: cluster.shard)
        share = budget / 4 / max(1, holderCount)
        for (machine, replica) in holders where machine.chargedBytes > share {
            release(machine, in: replica)
            replica.raft.compactLog(keeping: share)
            recount(machine, in: replica)
        }
        let used = resources.recordBytes
        guard used > threshold, shardBytes > 0 else { return }
        // An eighth more than necessary, so that many partitions share their syncs.
        let excess = used - (threshold - budget / 8)
        flushLargest(of: holders, freeing: excess / max(1, used / shardBytes))
    }

    /// Flushes the partitions that hold the most.
    ///
    /// A flush costs the same few syncs however much it writes. Partitions that grow alike each hold twice as
    /// much by their turn as they would if all were flushed at once.
    private func flushLargest(of holders: [PartitionTable.Entry], freeing byteCount: Int) {
        var excess = byteCount
        var candidates: [Replica] = []
        for (machine, replica) in holders {
            if replica.snapshots.isSaving {
                excess -= machine.chargedBytes
                isFlushing = true
            } else if engine.context.tick >= replica.snapshots.retryAt,
                replica.snapshots.bytesSince > 0,
                replica.raft.appliedIndex > replica.raft.snapshot.index
            {
                candidates.append(replica)
            }
        }
        guard excess > 0 else { return }
        candidates.sort { ($0.snapshots.bytesSince, $1.slot) > ($1.snapshots.bytesSince, $0.slot) }
        for replica in candidates where excess > 0 {
            engine.snapshots.requestFlush(replica)
            excess -= replica.snapshots.unsavedLogBytes
        }
    }
}
