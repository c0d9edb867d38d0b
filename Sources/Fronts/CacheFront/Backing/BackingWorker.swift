internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletModel
internal import MartletOperations

/// The one task that uses a tenant's keyspaces: it runs rounds, flushes, and applies the events of watches.
///
/// It does one thing at a time, so no event or flush falls between a round's read and its commit.
final class BackingWorker {
    /// What a round takes beyond its first unit.
    private static let roundKeys = 1_024
    private static let roundBytes = 1 << 20

    let backing: Backing
    let coherence: Coherence
    let listings = StoredListings()
    private(set) var ranges: [BackedRange] = []
    private var keyspaces: [BackedKeyspace] = []
    private var jobs: [BackingJob] = []
    private var flushNumber = 0

    init(_ backing: Backing) {
        self.backing = backing
        coherence = Coherence(backing)
    }

    private var node: CacheNode { backing.node }

    func keyspace(of range: BackedRange) -> BackedKeyspace {
        if let known = keyspaces.first(where: { $0.name == range.keyspace }) { return known }
        keyspaces.append(BackedKeyspace(range.keyspace, of: backing, coherence: coherence))
        return keyspaces[keyspaces.count - 1]
    }

    func run() async {
        while true {
            let (inbox, isLast) = await backing.collect(waits: jobs.isEmpty)
            jobs += inbox.jobs
            for update in inbox.updates { await apply(update) }
            if let (latest, adopted) = inbox.ranges {
                await adopt(latest)
                adopted.resume()
            }
            if isLast { break }
            let isForced = flushNumber < inbox.flushNumber
            flushNumber = inbox.flushNumber
            for keyspace in keyspaces {
                await keyspace.flushIfDue(isForced: isForced, progress: report)
            }
            if backing.unflushedCount == 0 { backing.noteFlushed(upTo: flushNumber) }
            await runRound()
        }
        for job in jobs { job.completion(.rejected) }
        // The writes of a purged tenant go with its keyspaces.
        let tenancy = await backing.local.metadata()?.tenancy
        if let tenancy, tenancy[backing.tenant] == nil, !tenancy.isInTrash(backing.tenant) {
            for keyspace in keyspaces { keyspace.discardAll() }
        }
        await adopt([])
    }

    /// Tells other threads of the unflushed writes; this must precede their acknowledgement.
    func report() { backing.report(keyspaces.compactMap(\.unflushed)) }

    private func adopt(_ latest: [BackedRange]) async {
        await coherence.closeWatches { watched in
            !latest.contains { $0.keys == watched.keys && $0.keyspace == watched.keyspace }
        }
        ranges = latest
        for keyspace in keyspaces {
            keyspace.abandonWrites { latest.range(of: CacheKey($0))?.keyspace != keyspace.name }
            if !latest.contains(where: { $0.keyspace == keyspace.name }) { await keyspace.close() }
        }
        keyspaces.removeAll { keyspace in !latest.contains { $0.keyspace == keyspace.name } }
        for range in latest { _ = keyspace(of: range) }
        report()
    }

    private func apply(_ update: RangeWatch.Update) async {
        guard let (range, changes) = await coherence.apply(update) else { return }
        keyspace(of: range).noteChanges(changes)
        report()
    }

    private func runRound() async {
        let taken = takeJobs()
        guard !taken.isEmpty else { return }
        let round = BackingRound(taken.map(\.batch), in: self)
        var remaining: [BackingJob] = []
        do {
            for (entry, result) in zip(taken, try await round.run()) {
                if let result { entry.job.completion(result) } else { remaining.append(entry.job) }
            }
        } catch {
            let rejection = CommandError(rejection: error)
            let isAlone = taken.count == 1 && taken[0].batch.units.count == 1
            for (job, batch) in taken {
                if round.mayHaveCommitted {
                    job.completion(.unknown)
                } else if !isAlone, !job.isSuspect {
                    remaining.append(job)
                    remaining[remaining.count - 1].isSuspect = true
                } else {
                    job.completion(
                        rejection.map { .failure($0, count: batch.units[0]) } ?? .rejected
                    )
                }
            }
        }
        jobs.insert(contentsOf: remaining, at: 0)
    }

    private func resultWithoutRound(of job: BackingJob) -> BatchResult? {
        let now = node.now()
        guard now.instant < job.deadline,
            node.state.read({ $0.refusal(of: job.batch, at: now) == nil })
        else { return .rejected }
        if job.wasHeld, case .done(let result) = node.attempt(job.batch) { return result }
        return nil
    }

    /// Answers the oldest jobs that need no round, and removes those that fit into one, with their first units.
    private func takeJobs() -> [(job: BackingJob, batch: Batch)] {
        var taken: [(job: BackingJob, batch: Batch)] = []
        var (seen, keys, bytes) = (0, 0, 0)
        defer { jobs.removeFirst(seen) }
        for job in jobs {
            if let result = resultWithoutRound(of: job) {
                seen += 1
                job.completion(result)
                continue
            }
            var (batch, units, count) = (job.batch, 0, 0)
            var isAlone = false
            for size in batch.units where !isAlone {
                let (unit, isFirst) = (
                    batch.operations[count..<count + size], taken.isEmpty && units == 0
                )
                keys += unit.reduce(0) { $0 + $1.keyCount }
                bytes += unit.reduce(0) { $0 + $1.request.byteCount }
                // A flush cannot be undone if the commit of other units fails.
                isAlone = job.isSuspect || unit.contains(where: \.isFlush)
                guard isFirst || !isAlone && keys <= Self.roundKeys && bytes <= Self.roundBytes
                else { break }
                (units, count) = (units + 1, count + size)
            }
            guard units > 0 else { break }
            seen += 1
            let isWhole = units == batch.units.count
            batch.keepFirstUnits(units)
            taken.append((job, batch))
            guard isWhole, !isAlone else { break }
        }
        return taken
    }
}

extension Batch {
    mutating func keepFirstUnits(_ count: Int) {
        guard count < units.count else { return }
        units.removeSubrange(count...)
        operations.removeSubrange(units.reduce(0, +)...)
    }
}
