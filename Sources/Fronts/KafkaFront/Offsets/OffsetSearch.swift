internal import DequeModule
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStorage
internal import MartletStreams

/// The offset lookups of one ListOffsets request on one shard.
///
/// A timestamp is searched on disk first, batch by batch, and then in memory. Compressed batches are searched
/// by workers, one at a time, so that a request for thousands of partitions leaves workers for others.
final class OffsetSearch: RequestHandler {
    typealias Outcome = Result<TimestampedOffset?, PartitionError>

    private struct Search {
        let group: GroupID
        let query: OffsetQuery
        let completion: (Outcome) -> Void
    }

    unowned let context: HandlerContext
    private let isolation: Isolation

    /// The connection whose end cancels the lookups.
    private let client: ClientConnection?

    /// The lookups that need a worker, which is running the first.
    private var queue: Deque<(search: Search, lookup: TimestampLookup)> = []

    init(context: HandlerContext, isolation: Isolation, client: ClientConnection?) {
        self.context = context
        self.isolation = isolation
        self.client = client
    }

    /// Finds an offset; `completion` is called at once unless that needs the disk or a worker.
    func find(
        _ query: OffsetQuery,
        in replica: LocalReplica,
        completion: @escaping (Outcome) -> Void
    ) {
        let search = Search(group: replica.group, query: query, completion: completion)
        if replica.partition.isCold(query) {
            readBatch(from: replica.partition.logStartOffset, for: search)
        } else {
            run(TimestampLookup(replica.partition, query, isolation), for: search)
        }
    }

    /// `latest` is the batch with the largest timestamp before `offset`, if the search is for that.
    private func readBatch(from offset: Offset, latest: StoredBatch? = nil, for search: Search) {
        let query: RecordQuery =
            switch search.query {
            case .timestamp(let timestamp): .notBefore(timestamp: timestamp, from: offset)
            case .maxTimestamp, .earliest, .latest: .latest(from: offset)
            }
        let storedEnd = max(
            shard.partitions.segments(of: search.group)?.endOffset ?? .zero,
            shard.partition(search.group)?.memoryStartOffset ?? .zero
        )
        context.readRecords(query, of: search.group) {
            self.didRead($0, before: max(offset, storedEnd), latest: latest, for: search)
        }
    }

    private func didRead(
        _ result: CompletionResult,
        before end: Offset,
        latest: StoredBatch?,
        for search: Search
    ) {
        guard let partition = shard.partition(search.group), shard.servingTerm(search.group) != nil
        else { return search.completion(.failure(PartitionError(.notLeaderOrFollower))) }
        guard case .streams(.records(let found)) = result, client?.isClosed != true else {
            return search.completion(.failure(PartitionError(.kafkaStorageError)))
        }
        var batch = latest
        if case .batch(let read) = found,
            latest.map({ read.maxTimestamp > $0.maxTimestamp }) ?? true
        {
            batch = read
        }
        // Records that were flushed during the read are neither in its segments nor in memory.
        if partition.memoryStartOffset > end, batch == nil || search.query == .maxTimestamp {
            return readBatch(from: end, latest: batch, for: search)
        }
        run(TimestampLookup(partition, search.query, isolation, inCold: batch), for: search)
    }

    private func run(_ lookup: TimestampLookup, for search: Search) {
        guard lookup.needsDecompression else { return finish(lookup, lookup.result, for: search) }
        queue.append((search, lookup))
        if queue.count == 1 { startWorker(.fresh) }
    }

    private func startWorker(_ standing: JobAdmission) {
        guard let group = queue.first?.search.group else { return }
        let holder = shard.metadata?.holder(of: group) ?? .soleTenant
        context.sessions.workerGate.submit(for: holder) { self.offloadFirst(standing, for: holder) }
    }

    /// Returns whether a worker took the first lookup; if not, all lookups fail.
    private func offloadFirst(_ standing: JobAdmission, for holder: BudgetHolder) -> Bool {
        guard let (search, lookup) = queue.first else { return false }
        let isAccepted =
            client?.isClosed != true
            && context.router.offload(to: context.environment.workers, as: standing) {
                lookup.result
            } completion: { [self] found in
                context.sessions.workerGate.finish(for: holder)
                queue.removeFirst()
                startWorker(.continuation)
                finish(lookup, found, for: search)
            }
        while !isAccepted, let rejected = queue.popFirst() {
            rejected.search.completion(.failure(PartitionError(.kafkaStorageError)))
        }
        return isAccepted
    }

    private func finish(_ lookup: TimestampLookup, _ found: TimestampedOffset?, for search: Search)
    {
        guard found == nil, let next = lookup.nextOffset else {
            return search.completion(.success(found))
        }
        readBatch(from: next, for: search)
    }
}
