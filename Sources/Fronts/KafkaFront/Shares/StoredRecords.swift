internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Batches that were read from disk or from the object store for a share group.
struct StoredRecords {
    /// The offsets that the read covers; those in no batch have been compacted away.
    let offsets: Range<Offset>
    let batches: [StoredBatch]
    let byteCount: Int

    /// The aborted transactions in `offsets`; they are complete only under `readCommitted`.
    let aborted: [AbortedTransaction]
    let isolation: Isolation

    /// Reads from an offset that is not in memory; `completion` gets nil if that failed for now.
    static func read(
        from offset: Offset,
        of id: GroupID,
        under isolation: Isolation,
        _ context: HandlerContext,
        completion: @escaping (StoredRecords?) -> Void
    ) {
        guard let end = context.shard.partition(id)?.end(for: isolation) else {
            return completion(nil)
        }
        let query = BatchQuery(from: offset, bytesMax: Limits.shareReadBytes, before: end)
        let version = SegmentVersion(of: id, on: context.shard)
        context.readRecords(.batches(query), of: id) { [unowned context] result in
            guard case .streams(.records(let found)) = result,
                let partition = context.shard.partition(id),
                SegmentVersion(of: id, on: context.shard).admits(
                    found,
                    from: offset,
                    under: isolation,
                    begunAt: version
                )
            else { return completion(nil) }
            completion(StoredRecords(found, from: offset, of: partition, isolation))
        }
    }

    private init?(
        _ found: RecordsFound,
        from offset: Offset,
        of partition: Partition,
        _ isolation: Isolation
    ) {
        guard let (parts, covered, remoteAborted) = found.fetched, covered.contains(offset),
            let batches = Self.split(ByteSlices(parts.map(\.bytes)).joined)
        else { return nil }
        offsets = offset..<covered.upperBound
        self.batches = batches
        byteCount = parts.byteCount
        aborted = remoteAborted ?? partition.abortedTransactions(in: offsets)
        self.isolation = isolation
        guard batch(from: offset) != nil else { return nil }
    }

    /// Nil unless the bytes are whole batches.
    private static func split(_ bytes: ByteSlice) -> [StoredBatch]? {
        var (batches, rest) = ([StoredBatch](), bytes)
        while !rest.isEmpty {
            guard let count = RecordBatch.byteCount(atStartOf: rest), count <= rest.count,
                let batch = try? StoredBatch(stamped: rest[0..<count])
            else { return nil }
            batches.append(batch)
            rest = rest[count..<rest.count]
        }
        return batches
    }

    /// The batch that contains an offset or else the next one; nil if the read does not cover it.
    func batch(from offset: Offset) -> StoredBatch? {
        guard offsets.contains(offset) else { return nil }
        var (low, high) = (0, batches.count)
        while low < high {
            let middle = (low + high) / 2
            if batches[middle].lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        return low < batches.count ? batches[low] : nil
    }
}

/// Finds a share group's batches, in memory or in its last read of stored records.
final class ShareRecordCache: RequestHandler {
    unowned let context: HandlerContext
    private let partitionID: GroupID

    private var isRetired = false

    /// The holder that is charged for `stored`.
    private var holder = BudgetHolder.soleTenant

    private var stored: StoredRecords? {
        didSet {
            context.shareCache.add(-(oldValue?.byteCount ?? 0), for: holder)
            guard let stored else { return }
            holder = shard.metadata?.holder(of: partitionID) ?? .soleTenant
            context.shareCache.add(stored.byteCount, for: holder)
        }
    }

    /// The acquisitions that wait for the read under way; one read serves all of them.
    private var waiters: [(Bool) -> Void] = []

    init(of partitionID: GroupID, context: HandlerContext) {
        self.context = context
        self.partitionID = partitionID
    }

    var isIdle: Bool { waiters.isEmpty }

    func clear() { stored = nil }

    /// Empties the cache for good, so that a read that ends later is not counted forever.
    func retire() {
        isRetired = true
        clear()
    }

    func batch(
        from offset: Offset,
        in partition: Partition,
        under isolation: Isolation
    ) -> (batch: StoredBatch, isDeliverable: Bool)? {
        if let batch = partition.batchInMemory(from: offset) {
            let isDeliverable = batch.isDeliverable(under: isolation) {
                partition.abortedTransactions(in: batch.baseOffset..<batch.lastOffset.next)
            }
            return (batch, isDeliverable)
        }
        guard let stored, stored.isolation == isolation, let batch = stored.batch(from: offset)
        else { return nil }
        return (batch, batch.isDeliverable(under: isolation) { stored.aborted })
    }

    /// Reads from an offset, unless another read is under way, and reports whether the read succeeded.
    func load(from offset: Offset, under isolation: Isolation, completion: @escaping (Bool) -> Void)
    {
        waiters.append(completion)
        guard waiters.count == 1 else { return }
        StoredRecords.read(from: offset, of: partitionID, under: isolation, context) {
            [self] read in
            let served = waiters
            (stored, waiters) = (read, [])
            for waiter in served { waiter(read != nil) }
            if isRetired || context.shareCache.available(to: holder) < 0 { clear() }
        }
    }
}
