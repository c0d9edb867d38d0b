internal import DequeModule
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Keeps one shard's keyspaces within the node's budget for values, by ordering evictions and flushes.
///
/// A shard may exceed its share while the node has room. The budget is checked at each tick.
final class ValueCache {
    let reads = ReadCount()
    var counters = ValueUsage()

    /// The sum over this shard's keyspaces, which keep it current.
    var footprint = ValueFootprint()

    /// Its `cacheBytes` is what the pool granted at the last tick.
    private var settings: ValueSettings
    private let bytesMax: Int
    private let charge: PoolCharge
    private let shardCount: Int
    private var published = ValueFootprint()
    private var node = ValueFootprint()

    /// The keyspaces that use files.
    private(set) var members: [(values: ReplicaValues, replica: Replica)] = []

    /// The flushes whose superseded values are still to be evicted, oldest first.
    private var sweeps = Deque<
        (dueAt: Tick, values: ReplicaValues, replica: Replica, end: ChangePosition)
    >()

    init(settings: ValueSettings, shardCount: Int, in pool: MemoryPool) {
        self.settings = settings
        bytesMax = settings.cacheBytes
        charge = PoolCharge(to: pool)
        self.shardCount = shardCount
    }

    var usage: ValueUsage {
        var usage = counters
        usage.cachedBytes = footprint.cachedBytes
        usage.unflushedBytes = footprint.unflushedBytes
        usage.reads = reads.value
        return usage
    }

    /// The size of this shard's keyspaces with files: what these hold, and what is still to be flushed.
    var storedBytes: Int {
        members.reduce(0) {
            $0 + $1.values.storage.manifest.liveBytes + $1.values.storage.unsavedBytes
        }
    }

    /// Whether any write may have to wait for a flush.
    var isOverfull: Bool { unflushedExcess > settings.excessBytesMax }

    /// Whether the writes of a keyspace that has this much must wait for its own flush.
    func isOverfull(_ own: ValueFootprint) -> Bool {
        isOverfull && own.unflushedBytes >= flushedBytesMin
    }

    /// Whether a write that leaves its keyspace with this much must wait for the flushes of others.
    ///
    /// Otherwise one large write to each of many keyspaces would never wait. The limit is half as high
    /// again, so that a few busy keyspaces, which stop at the lower one, delay no other.
    func awaitsOtherFlushes(unflushedBytes: Int) -> Bool {
        unflushedExcess / 3 > settings.excessBytesMax / 2 && unflushedBytes >= flushedBytesMin
            && members.contains(where: \.values.awaitsFlush)
    }

    /// Whether values that were read may enter; fast readers could fill many budgets between two ticks.
    var admitsReads: Bool {
        excess(over: settings.cacheBytes, \.cachedBytes) <= settings.cacheBytes / 4
    }

    func add(_ values: ReplicaValues, of replica: Replica) { members.append((values, replica)) }

    /// Has a keyspace evict what the versions before `end` superseded, once watches have had time to read it.
    func scheduleSweep(
        of values: ReplicaValues,
        in replica: Replica,
        before end: ChangePosition,
        at now: Tick
    ) {
        sweeps.append((now + settings.supersededTicks, values, replica, end))
    }

    func remove(_ values: ReplicaValues) {
        sweeps.removeAll { $0.values === values }
        members.removeAll { $0.values === values }
        footprint.replace(values.cached.footprint, with: ValueFootprint())
    }

    func tick(_ engine: ReplicationEngine, _ ledger: ValueLedger) {
        guard !members.isEmpty || published != footprint else { return }
        node = ledger.replace(published, with: footprint)
        published = footprint
        charge.set(footprint.cachedBytes)
        settings.cacheBytes = charge.pool.limit(upTo: bytesMax, held: node.cachedBytes)
        while let sweep = sweeps.first, sweep.dueAt <= engine.context.tick {
            sweeps.removeFirst()
            sweep.values.cached.sweepEnd = sweep.end
            engine.replicas.touch(sweep.replica)
        }
        orderEvictions(over: settings.cacheBytes, of: \.cachedBytes, \.debt, engine)
        orderEvictions(over: settings.writtenBytesMax, of: \.writtenBytes, \.writtenDebt, engine)
        requestFlushes(engine)
    }

    /// What this shard must give up for the node to be within `limit`.
    private func excess(over limit: Int, _ measure: (ValueFootprint) -> Int) -> Int {
        let others = measure(node) - measure(published)
        return measure(footprint) - max(limit - others, limit / shardCount)
    }

    /// Takes from the largest keyspaces first, so that a small one keeps its values beside them.
    private func orderEvictions(
        over limit: Int,
        of measure: (ValueFootprint) -> Int,
        _ debt: WritableKeyPath<CachedValues, CachedValues.Debt>,
        _ engine: ReplicationEngine
    ) {
        var rest = excess(over: limit, measure)
        guard rest > 0 else { return }
        let share = (measure(footprint) - rest) / members.count
        let candidates = members.filter { $0.values.cached[keyPath: debt].isPayable }.sorted {
            measure($0.values.cached.footprint) > measure($1.values.cached.footprint)
        }
        for (values, replica) in candidates {
            let byteCount = min(rest, measure(values.cached.footprint) - share)
            guard byteCount > 0 else { return }
            values.cached[keyPath: debt].byteCount = byteCount
            engine.replicas.touch(replica)
            rest -= byteCount
        }
    }

    private var unflushedExcess: Int { excess(over: settings.cacheBytes, \.unflushedBytes) }

    private var flushedBytesMin: Int {
        settings.flushedBytesMin(
            keyspaceCount: members.count,
            unflushedBytes: footprint.unflushedBytes,
            shardCount: shardCount
        )
    }

    /// Flushes begin at half of the budget, so that the other half takes the writes that arrive meanwhile.
    private func requestFlushes(_ engine: ReplicationEngine) {
        guard excess(over: settings.cacheBytes / 2, \.unflushedBytes) > 0 else { return }
        for (values, replica) in members
        where values.cached.footprint.unflushedBytes >= flushedBytesMin
            && !replica.snapshots.isSaving && engine.context.tick >= replica.snapshots.retryAt
        {
            values.storage.flushesTail = true
            engine.snapshots.request(replica)
            if values.awaitsFlush { engine.snapshots.stopWaitingForFollowers(of: replica) }
        }
    }
}
