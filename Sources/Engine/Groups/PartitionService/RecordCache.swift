internal import DequeModule
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Postpones the release of flushed records, so that lagging consumers need no disk read (docs/design/streams.md).
///
/// The batches stay in their `Partition`, and only their charge moves from the record budget to the `caches`
/// pool. Whatever removes records from a partition therefore removes them from the cache.
struct RecordCache {
    /// What the cache holds of one partition: the chunks in memory that end before `end`.
    struct Holding {
        fileprivate(set) var end = Offset.zero
        fileprivate(set) var byteCount = 0

        /// The partition's `memoryStartOffset` when `byteCount` was computed.
        fileprivate var countedFrom: Offset?
    }

    private let table: PartitionTable
    private let resources: NodeResources
    private let nodeBytesMax: Int
    private let poolCharge: PoolCharge

    /// The flushes whose records may still be cached, oldest first.
    private var flushes = Deque<(group: GroupID, end: Offset, expiry: Tick)>()

    init(table: PartitionTable, resources: NodeResources, nodeBytesMax: Int) {
        self.table = table
        self.resources = resources
        self.nodeBytesMax = nodeBytesMax
        poolCharge = PoolCharge(to: resources.pools.caches)
    }

    /// The most that all shards may hold now.
    ///
    /// It leaves as much of the pool free as it takes and has no floor, so every other cache can displace it.
    var nodeLimitBytes: Int {
        let pool = poolCharge.pool
        let room = pool.limitBytes - max(0, pool.usedBytes - resources.cachedRecordBytes)
        return min(nodeBytesMax, max(0, room / 2))
    }

    /// An equal part for this shard, or what the others leave if that is more.
    private var limitBytes: Int {
        let (limit, others) = (nodeLimitBytes, resources.cachedRecordBytes - poolCharge.byteCount)
        return max(limit / resources.shardCount, limit - others)
    }

    /// Takes over all records of a partition that are in segments; `evict` must follow.
    mutating func add(_ machine: PartitionMachine, of group: GroupID, at now: Tick) {
        guard let end = machine.segments.endOffset, end > machine.cached.end else { return }
        flushes.append((group, end, now + PartitionLimits.recordCacheTicks))
        (machine.cached.end, machine.cached.countedFrom) = (end, nil)
        recount(machine)
    }

    /// Frees the oldest records, until the rest has not expired and is within the limit.
    mutating func evict(at now: Tick) {
        while let oldest = flushes.first, oldest.expiry <= now || poolCharge.byteCount > limitBytes
        {
            flushes.removeFirst()
            guard let machine = table[oldest.group]?.machine else { continue }
            // The replica may have been replaced since that flush.
            machine.release(before: min(oldest.end, machine.cached.end))
            recount(machine)
        }
    }

    /// Accounts for the records that retention, compaction or tiering has removed.
    func recount(_ machine: PartitionMachine) {
        let start = machine.partition.memoryStartOffset
        // Counting visits every chunk, so appends must not cause it.
        guard start != machine.cached.countedFrom else { return }
        machine.cached.countedFrom = start
        let later = machine.partition.byteCount(from: machine.cached.end)
        charge(machine.partition.byteCount - later, to: machine)
    }

    /// Ends the charge for a partition that is closed or replaced.
    func forget(_ machine: PartitionMachine) {
        charge(0, to: machine)
        machine.cached = Holding()
    }

    private func charge(_ byteCount: Int, to machine: PartitionMachine) {
        let change = byteCount - machine.cached.byteCount
        machine.cached.byteCount = byteCount
        poolCharge.set(poolCharge.byteCount + change)
        resources.addCachedRecordBytes(change)
    }
}
