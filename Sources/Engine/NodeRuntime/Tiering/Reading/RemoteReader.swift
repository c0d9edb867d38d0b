internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Answers a shard's record queries from whichever tier has the records.
final class RemoteReader {
    private final class Read {
        let query: RecordQuery
        let group: GroupID
        let deadline: Instant
        let completion: (CompletionResult) -> Void

        /// What was downloaded for it, so that an eviction cannot undo its progress.
        var items: [RemoteCache.Key: RemoteCache.Item] = [:]

        /// Nil unless it has had to wait.
        var awaited: RemoteCache.Key?

        init(
            _ query: RecordQuery,
            of group: GroupID,
            deadline: Instant,
            completion: @escaping (CompletionResult) -> Void
        ) {
            self.query = query
            self.group = group
            self.deadline = deadline
            self.completion = completion
        }

        var isFetch: Bool { if case .batches = query { true } else { false } }
    }

    /// The result that fronts report as a retriable storage error.
    private static let failure = CompletionResult.refused(.groupDamaged)

    private unowned let context: TieringContext
    private(set) var cache: RemoteCache
    private let cacheBytesMax: Int
    private let charge: PoolCharge
    private var waiting: [Read] = []

    /// Whether the last download found the store unavailable; fetches then do not wait for the next.
    private var isStoreDown = false

    init(_ context: TieringContext, cacheBytes: Int) {
        self.context = context
        cache = RemoteCache(capacity: cacheBytes)
        cacheBytesMax = cacheBytes
        charge = PoolCharge(to: context.shard.pools.caches)
    }

    func read(
        _ query: RecordQuery,
        of group: GroupID,
        completion: @escaping (CompletionResult) -> Void
    ) {
        var wait = TieringLimits.stallNanoseconds
        if case .batches = query { wait = TieringLimits.fetchWaitNanoseconds }
        attempt(Read(query, of: group, deadline: context.now + wait, completion: completion))
    }

    /// Ends the reads that have waited too long; a fetch returns nothing, and its download goes on.
    func tick() {
        cache.resize(to: charge.limit(upTo: cacheBytesMax, holding: cache.byteCount))
        guard !waiting.isEmpty else { return }
        let now = context.now
        let expired = waiting.filter { $0.deadline <= now }
        waiting.removeAll { $0.deadline <= now }
        for read in expired { read.completion(read.isFetch ? .refused(.timedOut) : Self.failure) }
    }

    func removeIdle() { cache.removeIdle(at: context.now) }

    private func attempt(_ read: Read) {
        guard let partition = context.shard.partition(read.group) else {
            return read.completion(.refused(.unknownGroup))
        }
        guard
            max(read.query.start, partition.logStartOffset) < partition.localStartOffset
                || isBeingSalvaged(read, of: partition)
        else {
            return readLocal(read, of: partition, best: nil)
        }
        guard context.keys != nil else { return read.completion(Self.failure) }
        let now = context.now
        let query = RemoteQuery(remote: partition.remote) { [self] in
            cache.use($0, at: now) ?? read.items[$0]
        }
        do throws(RemoteNeed) {
            try answer(read, with: query, of: partition)
        } catch {
            wait(read, for: error)
            if read.isFetch, !isStoreDown {
                readAhead(query, from: read.query.start, of: partition, in: read.group)
            }
        }
    }

    /// While a loss is being accepted, its offsets are fetched from the store even if the disk has them.
    ///
    /// That is how `topic accept-loss` learns that consumers will also get past them after local retention.
    private func isBeingSalvaged(_ read: Read, of partition: Partition) -> Bool {
        read.isFetch && read.query.start < partition.uploadStartOffset
            && context.shard.metadata?.acceptedLoss(in: read.group)?.offsets.contains(
                read.query.start
            ) == true
    }

    private func answer(
        _ read: Read,
        with query: RemoteQuery,
        of partition: Partition
    ) throws(RemoteNeed) {
        let (start, end) = (read.query.start, partition.localStartOffset)
        switch read.query {
        case .batches(let wanted):
            let (found, finished) = try query.batches(from: start, bytesMax: wanted.bytesMax)
            if !wanted.mayExceed, case .remoteBatches(let bytes, _, _) = found,
                bytes.count > wanted.bytesMax
            {
                return read.completion(.streams(.records(.none)))
            }
            if read.awaited == nil { context.counters.cacheHits += 1 }
            if let finished { cache.markConsumed(finished) }
            if case .remoteBatches(_, let offsets, _) = found {
                readAhead(query, from: offsets.upperBound, of: partition, in: read.group)
            }
            read.completion(.streams(.records(found)))
        case .notBefore(let timestamp, _):
            guard let batch = try query.firstBatch(notBefore: timestamp, from: start, before: end)
            else { return readLocal(read, of: partition, best: nil) }
            read.completion(.streams(.records(.batch(batch))))
        case .latest:
            readLocal(read, of: partition, best: try query.latestBatch(from: start, before: end))
        case .extents: readLocal(read, of: partition, best: nil)
        }
    }

    /// Searches the local segments; `best` is the latest batch of the remote ones.
    private func readLocal(_ read: Read, of partition: Partition, best: StoredBatch?) {
        let localStart = partition.localStartOffset
        let waiter = context.host.waiter { [self] result in
            // Records may have left the disk during the read.
            if let current = context.shard.partition(read.group),
                current.localStartOffset > max(localStart, read.query.start, current.logStartOffset)
            {
                return attempt(read)
            }
            guard let best, case .streams(.records(let found)) = result else {
                return read.completion(result)
            }
            if case .batch(let batch) = found, batch.maxTimestamp > best.maxTimestamp {
                return read.completion(result)
            }
            read.completion(.streams(.records(.batch(best))))
        }
        context.shard.read(read.query.starting(notBefore: localStart), of: read.group, for: waiter)
    }

    private func wait(_ read: Read, for need: RemoteNeed) {
        if read.awaited == nil { context.counters.cacheMisses += 1 }
        read.awaited = need.key
        load(need, in: read.group, isReadAhead: false)
        let isStalled =
            cache.loadingSince(need.key).map { $0 + TieringLimits.stallNanoseconds <= context.now }
            ?? false
        guard !isStalled, !(isStoreDown && read.isFetch),
            waiting.count < TieringLimits.waitingReadsMax
        else { return read.completion(Self.failure) }
        waiting.append(read)
    }

    private func readAhead(
        _ query: RemoteQuery,
        from offset: Offset,
        of partition: Partition,
        in group: GroupID
    ) {
        for need in query.upcoming(from: offset, before: partition.localStartOffset) {
            load(need, in: group, isReadAhead: true)
        }
    }

    /// Starts a download, unless it is under way or done, or the cache has no room.
    private func load(_ need: RemoteNeed, in group: GroupID, isReadAhead: Bool) {
        let size = need.block.map { $0.index.blocks[$0.number].range.count } ?? 0
        guard !cache.contains(need.key) else { return }
        let holder = context.shard.metadata?.holder(of: group) ?? .soleTenant
        guard
            cache.reserve(
                need.key,
                byteCount: size,
                for: holder,
                isReadAhead: isReadAhead,
                at: context.now
            )
        else { return }
        guard let (number, index) = need.block else {
            return context.loadIndex(of: need.segment, in: group) { [self] in
                didLoad(need, in: group, $0.map { .index($0) })
            }
        }
        context.loadBlock(number, of: need.segment, index, in: group) { [self] in
            didLoad(need, in: group, $0.map { .block($0) })
        }
    }

    private func didLoad(
        _ need: RemoteNeed,
        in group: GroupID,
        _ result: Result<RemoteCache.Item, TieringError>
    ) {
        let item = try? result.get()
        cache.finish(need.key, with: item, at: context.now)
        isStoreDown = false
        var hasFailed = false
        if case .failure(let error) = result {
            if case .unavailable = error { isStoreDown = true }
            // Retention or compaction may have removed the segment since the download began.
            let remote = context.shard.partition(group)?.remote
            hasFailed = remote?.segments(from: need.segment.baseOffset).first == need.segment
            if hasFailed { context.report(error) }
        }
        let reads = waiting
        waiting = []
        for read in reads {
            if read.awaited == need.key {
                read.items[need.key] = item
                if hasFailed { read.completion(Self.failure) } else { attempt(read) }
            } else if read.awaited.flatMap({ cache.loadingSince($0) }) == nil {
                // It has been waiting for room in the cache.
                attempt(read)
            } else {
                waiting.append(read)
            }
        }
    }
}

extension RecordQuery {
    fileprivate func starting(notBefore offset: Offset) -> RecordQuery {
        switch self {
        case .notBefore(let timestamp, _):
            .notBefore(timestamp: timestamp, from: max(start, offset))
        case .latest: .latest(from: max(start, offset))
        case .batches, .extents: self
        }
    }
}
