internal import MartletBytes
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient
internal import Synchronization

/// Executes the jobs of one backed prefix in rounds, flushes its delayed writes and follows its keyspace.
///
/// A round reads its keys, executes all its commands on a scratch store and writes what has changed in one
/// transaction, so the commands of many connections share a commit. One round or flush runs at a time.
actor BackingWorker {
    /// A transaction that conflicts more often is left to its sender to retry.
    private static let attemptsMax = 8
    private static let retryNanoseconds: UInt64 = 250_000_000
    private static let grantedLeasesMax = 4_096

    private let backing: Backing
    private let node: CacheNode
    private let local: LocalNode
    private let upkeep: KeyspaceUpkeep
    private let operationsMax: Int
    private let bytesMax: Int

    /// Nil if the fence must be raised before the next call.
    private var fence: KeyspaceCalls.Fence?

    /// The tenure of each partition when this node last raised the fence.
    private var fencedTenures: [UInt64?] = []
    private var fencedAt = Instant.zero
    private var coherence = Coherence()
    private(set) var buffer = WriteBuffer() {
        didSet { backing.unflushedCount = buffer.writes.count }
    }

    /// The keyspace that the writes in `buffer` were made to.
    private var history: KeyspaceHistory?
    private var flushAt: Instant?
    private var memberCount = 0

    /// What writes are answered while flushing fails; more of them would only be lost as well.
    private var flushFailure: (any Error)?
    private var grantedDeadlines: Set<Int64> = []

    init(_ backing: Backing, on node: CacheNode, via local: LocalNode) {
        self.backing = backing
        self.node = node
        self.local = local
        upkeep = KeyspaceUpkeep(backing, on: node, via: local)
        operationsMax = backing.operationsMax
        // A key appears in a comparison as well as in its write.
        bytesMax = node.settings.transactionBytesMax / 3
    }

    func run() async {
        let background = [
            Runtime.task { await followKeyspace() }, Runtime.task { await upkeep.run() },
        ]
        var current: KeyspaceCalls?
        while await backing.waitForWork() {
            if current == nil { current = try? await backing.keyspace() }
            if let calls = current {
                // The cluster may have been secured, which changes the cache's identity.
                do { try await step(calls) } catch { current = nil }
                continue
            }
            for job in backing.takeJobs(operationsMax: .max, bytesMax: .max) {
                job.completion(.rejected)
            }
            if flushAt != nil { scheduleFlush(in: Self.retryNanoseconds) }
        }
        for task in background { task.cancel() }
        for task in background { await task.value }
        let lostCount = buffer.writes.count
        guard lostCount > 0 else { return }
        // The writes of a purged tenant go with its keyspaces.
        if let tenancy = await local.metadata()?.tenancy, tenancy[backing.tenant] == nil,
            !tenancy.isInTrash(backing.tenant)
        {
            return
        }
        node.state.withLock { $0.lostWrites.add(lostCount) }
    }

    func drain() async -> Bool {
        guard !buffer.writes.isEmpty else { return true }
        let sequence = buffer.lastSequence
        var (least, deadline) = ((own: Int.max, all: Int.max), Instant.zero)
        scheduleFlush(in: 0)
        while buffer.hasWrites(upTo: sequence) {
            if case let now = node.now().instant, now >= deadline {
                // The flushes of other prefixes may be ahead of this one.
                let (own, all) = (buffer.writes.count, node.unflushedCount)
                guard own < least.own || all < least.all else { return false }
                least = (min(own, least.own), min(all, least.all))
                deadline = now + Limits.commandNanoseconds
            }
            guard !Task.isCancelled else { return false }
            try? await Runtime.sleep(for: .milliseconds(5))
        }
        return true
    }

    /// Flushes if that is due, and executes one round; it answers the jobs before it throws.
    private func step(_ calls: KeyspaceCalls) async throws {
        var failure: (any Error)?
        if let flushAt, node.now().instant >= flushAt {
            do {
                try await flush(among: Set(buffer.writes.keys), calls)
                (flushFailure, self.flushAt) = (nil, nil)
            } catch {
                (flushFailure, failure, grantedDeadlines) = (error, error, [])
                scheduleFlush(in: Self.retryNanoseconds)
                if await history?.hasEnded(on: local) == true { discardAll() }
            }
        }
        var jobs = backing.takeJobs(operationsMax: operationsMax, bytesMax: bytesMax).filter(admit)
        for job in jobs where job.isPreparation { failure = await prepare(job, calls) ?? failure }
        jobs.removeAll(where: \.isPreparation)
        let isLarge = jobs.contains(where: \.batch.commitsAtOnce)
        if !jobs.isEmpty { try await execute(jobs, isLarge ? calls.large : calls) }
        if let failure { throw failure }
    }

    /// Answers a batch with the action `prepare`, and returns its error.
    private func prepare(_ job: BackingJob, _ calls: KeyspaceCalls) async -> (any Error)? {
        let (growth, compacts) = (job.batch.lock?.growthBytes ?? 0, backing.rule.compacts)
        do {
            try await flush(among: Set(job.operations.compactMap(\.key?.bytes)), calls)
            try await upkeep.requireRoom(for: growth, after: buffer, compacts: compacts, calls)
            job.completion(BatchResult(joining: job.operations.map { _ in "+OK\r\n" }))
            return nil
        } catch {
            grantedDeadlines = []
            job.fail(with: CommandError(rejection: error))
            return error
        }
    }

    /// Deletions can still be flushed then, and are accepted.
    private var isKeyspaceFull: Bool { flushFailure?.failureReason == .noSpace }

    /// Answers a job that cannot run, and returns whether it can.
    private func admit(_ job: BackingJob) -> Bool {
        let failure = job.hasWrites && !isKeyspaceFull ? flushFailure : nil
        guard failure != nil || node.now().instant >= job.deadline else { return true }
        job.fail(with: failure.flatMap { CommandError(rejection: $0) })
        return false
    }

    private func execute(_ jobs: [BackingJob], _ calls: KeyspaceCalls) async throws {
        var round = BackingRound(jobs, rule: backing.rule)
        coherence.beginRound(with: round.keys.keys)
        round.delaysWrites = mayDelay(round)
        do {
            if !round.delaysWrites, !buffer.writes.isEmpty {
                try await flush(among: Set(round.keys.keys), calls)
            }
            for attempt in 0..<Self.attemptsMax {
                guard let results = try await self.attempt(&round, isRetry: attempt > 0, calls)
                else {
                    continue
                }
                for (job, result) in zip(jobs, results) { job.completion(result) }
                return
            }
            for job in jobs { job.completion(.rejected) }
        } catch {
            grantedDeadlines = []
            if let rejection = CommandError(rejection: error) {
                let isAlone = jobs.count == 1 && jobs[0].isSuspect
                guard isAlone else { return backing.retrySeparately(jobs) }
                jobs[0].fail(with: rejection)
            } else {
                let isUnknown = round.isCommitting
                if isUnknown { drop(round.orderedKeys.map(\.bytes)) }
                for job in jobs { job.completion(isUnknown ? .unknown : .rejected) }
            }
            throw error
        }
    }

    private func mayDelay(_ round: BackingRound) -> Bool {
        guard round.isDelayable else { return false }
        guard round.jobs.contains(where: \.hasWrites) else { return true }
        let now = node.now().instant
        // A late joint commit would supersede a delayed write, while it fails after a committed one.
        return doubts(about: round).isEmpty && !isHeld
            && node.state.read { $0.earlyFlush.allowsDelay(at: now) }
    }

    private var isHeld: Bool {
        node.state.read { $0.flushHolds[backing.tenant] }.map { node.now().instant < $0 } ?? false
    }

    /// Returns the jobs' results, or nil after a conflict.
    private func attempt(
        _ round: inout BackingRound,
        isRetry: Bool,
        _ calls: KeyspaceCalls
    ) async throws -> [BatchResult]? {
        let rejected = round.jobs.map { _ in BatchResult.rejected }
        let tenures = currentTenures()
        guard round.ownKeys.values.allSatisfy({ tenures[$0.partition] != nil }) else {
            return rejected
        }
        let hasDoubtEnded = doubts(about: round).contains { $0 <= node.now().instant }
        if fence == nil || !isFenced(round, by: tenures) || hasDoubtEnded {
            let start = node.now().instant
            fence = try await calls.raiseFence()
            (fencedTenures, fencedAt) = (tenures, start)
        }
        var readings: [ByteSlice: KeyspaceCalls.Reading] = [:]
        if isRetry || !round.keysToRead.isEmpty {
            readings = try await read(round.keysToRead, calls)
        }
        // The fence was read first, so a later owner's raise comes after it.
        guard isFenced(round, by: currentTenures()), mayCommitJointly(round) else {
            return rejected
        }
        guard let fence else { return nil }
        let before = readings.compactMapValues(\.value)
            .merging(buffered: buffer, among: readings.keys)
        var outcome = round.execute(
            on: before,
            readings,
            entryBytesMax: entryBytesMax,
            node: node
        )
        if let rejection = outcome.rejection { throw rejection }
        let growth = KeyspaceUpkeep.growth(by: outcome.writes)
        try await upkeep.requireRoom(for: growth, after: buffer, compacts: round.compacts, calls)
        if !calls.areCharged || round.isDelayable {
            round.charge(outcome.writes, after: buffer, to: &outcome.results)
        }
        var committed: Int64?
        if round.delaysWrites {
            // A handover, a stop or a deletion may have drained the buffer during the wait.
            guard isFenced(round, by: currentTenures()), outcome.writes.isEmpty || !isHeld else {
                return rejected
            }
            try delay(outcome.writes, of: round, readings)
        } else if !fence.allows(outcome.writes) {
            self.fence = try await calls.raiseFence(for: outcome.writes)
            return nil
        } else if !outcome.writes.isEmpty {
            let calls = round.isDelayable ? calls.flushing : calls
            let conditions = round.keysToCompare.map { ($0, readings[$0]?.modRevision ?? 0) }
            try await grantLeases(for: outcome.writes, fence: fence, calls)
            round.isCommitting = true
            committed = try await commit(outcome.writes, if: conditions, of: round, fence, calls)
            round.isCommitting = false
            guard committed != nil else { return nil }
        }
        var values = round.keysToRead.map { ($0, before[$0], readings[$0]?.revision ?? 0) }
        values += outcome.writes.map {
            ($0.key, $0.value, committed ?? readings[$0.key]?.revision ?? 0)
        }
        cache(values, of: round)
        return outcome.results
    }

    /// A key and its value must fit into a transaction, with the key's comparison and the fence.
    private var entryBytesMax: Int { max(0, node.settings.transactionBytesMax - 1_024) }

    /// The partitions that this node may work on now.
    private func currentTenures() -> [UInt64?] {
        let (now, isAccepting) = (node.now(), backing.isAccepting)
        return node.state.read { state in
            (0..<CacheOwnership.partitionCount).map {
                isAccepting && state.stage == .running ? state.tenure(of: $0, at: now) : nil
            }
        }
    }

    private func isFenced(_ round: BackingRound, by tenures: [UInt64?]) -> Bool {
        !fencedTenures.isEmpty
            && round.ownKeys.values.allSatisfy {
                tenures[$0.partition] != nil && tenures[$0.partition] == fencedTenures[$0.partition]
            }
    }

    /// The ends of the doubts about the round's keys that only a new fence can settle; see `LockTable`.
    private func doubts(about round: BackingRound) -> [Instant] {
        let (tenant, fencedAt, keys) = (backing.tenant, fencedAt, round.orderedKeys)
        let ends = node.state.read { state in
            keys.map { state.locks.endOfDoubt(about: $0, of: tenant) }
        }
        return ends.filter { fencedAt < $0 }
    }

    /// A joint commit relies on the locks of other owners, which their successors do not have.
    ///
    /// An owner whose lock has expired expects no commit to begin after the job's deadline.
    private func mayCommitJointly(_ round: BackingRound) -> Bool {
        round.jobs.allSatisfy { job in
            guard !job.foreignKeys.isEmpty else { return true }
            return node.now().instant < job.deadline
                && job.batch.epoch == node.state.read { $0.leases.ownership.epoch }
        }
    }

    /// Also learns the fence, and forgets the delayed writes that the keyspace has superseded.
    private func read(
        _ keys: [ByteSlice],
        _ calls: KeyspaceCalls
    ) async throws -> [ByteSlice: KeyspaceCalls.Reading] {
        let (readings, latest) = try await calls.read(keys, now: node.now().milliseconds)
        if backing.rule.mode == .writeBack, let revision = readings.first?.value.revision {
            try await confirmHistory(at: revision)
        }
        fence = latest
        let now = node.now().milliseconds
        for (key, reading) in readings where reading.modRevision == 0 {
            buffer.noteAbsence(of: key, at: now)
        }
        let superseded = keys.filter { key in
            buffer.writes[key].map { $0.base.modRevision != readings[key]?.modRevision } ?? false
        }
        for key in superseded { buffer.discardSuperseded(key, on: node) }
        drop(superseded)
        return readings
    }

    private func grantLeases(
        for writes: [KeyspaceCalls.Write],
        fence: KeyspaceCalls.Fence,
        within limiter: GrantLimiter? = nil,
        _ calls: KeyspaceCalls
    ) async throws {
        let now = node.now().milliseconds
        // A lease whose deadline has passed may be gone.
        let missing = Set(writes.compactMap { $0.value?.expiresAt }.map(fence.deadline)).filter {
            $0 != 0 && ($0 <= now || !grantedDeadlines.contains($0))
        }
        guard !missing.isEmpty else { return }
        if let limiter {
            try await limiter.admit(missing.count) {
                try await calls.grantLeases(until: missing, now: node.now().milliseconds)
            }
        } else {
            try await calls.grantLeases(until: missing, now: now)
        }
        if grantedDeadlines.count >= Self.grantedLeasesMax { grantedDeadlines = [] }
        grantedDeadlines.formUnion(missing)
    }

    /// Commits the writes of a round, or without one, those of a flush.
    private func commit(
        _ writes: [KeyspaceCalls.Write],
        if conditions: [KeyspaceCalls.Condition],
        of round: BackingRound?,
        _ fence: KeyspaceCalls.Fence,
        _ calls: KeyspaceCalls
    ) async throws -> Int64? {
        // One unit has the same limit whatever its commands.
        let flatMax = (round?.jobs.count ?? 1) > 1 ? operationsMax : .max
        do {
            let revision = try await calls.commit(
                writes,
                if: conditions,
                fence: fence,
                nestingAbove: flatMax
            )
            guard let revision else { return nil }
            // Deleting what is absent makes no revision, and the latest is then another client's.
            if writes.contains(where: { $0.value != nil && $0.key.hasPrefix(backing.prefix) }) {
                coherence.noteOwnWrite(at: revision)
            }
            let compacts = round?.compacts ?? backing.rule.compacts
            await upkeep.noteWrites(writes.count, at: revision, compacts: compacts)
            return revision
        } catch {
            // A sweep has revoked a lease since this node granted it.
            if error.reason == .leaseNotFound {
                grantedDeadlines = []
                return nil
            }
            if CommandError(rejection: error) == nil { self.fence = nil }
            throw error
        }
    }

    /// Caches each value that was current at its revision, if it is safe to; a later one replaces an earlier.
    private func cache(_ values: [(ByteSlice, Store.Value?, Int64)], of round: BackingRound) {
        let (now, tenant, tenures) = (node.now(), backing.tenant, fencedTenures)
        let (readCount, fencedAt) = (UInt64(round.readCount), fencedAt)
        let entries = values.compactMap { bytes, value, revision in
            round.ownKeys[bytes].map {
                ($0, coherence.mayCache(bytes, asOf: revision) ? value : nil)
            }
        }
        node.state.withLock { state in
            state.store.noteMisses(readCount, of: tenant)
            for (key, value) in entries {
                let isOwner = state.tenure(of: key.partition, at: now) == tenures[key.partition]
                let isSafe = isOwner && state.locks.endOfDoubt(about: key, of: tenant) <= fencedAt
                state.store.put(isSafe ? value : nil, at: key, of: tenant, now: now.milliseconds)
            }
        }
    }

    /// Removes keys from the cache, and returns how many it had.
    @discardableResult
    private func drop(_ keys: some Sequence<ByteSlice>) -> Int {
        let keys = keys.filter { $0.count <= CacheKey.bytesMax }.map { CacheKey($0) }
        guard !keys.isEmpty else { return 0 }
        let (now, tenant) = (node.now().milliseconds, backing.tenant)
        return node.state.withLock { state in
            keys.count { state.store.put(nil, at: $0, of: tenant, now: now) }
        }
    }
}

// Write-back.
extension BackingWorker {
    /// Throws, and delays nothing, if a write is too large to flush, since it would hold up all later ones.
    private func delay(
        _ writes: [KeyspaceCalls.Write],
        of round: BackingRound,
        _ readings: [ByteSlice: KeyspaceCalls.Reading]
    ) throws {
        for (key, value) in writes {
            guard value == nil || !isKeyspaceFull else { throw CommandError.noRoom }
            let valueBytes = value?.bytes.count ?? 0
            // The key is in a comparison too.
            guard 2 * key.count + valueBytes <= entryBytesMax else {
                throw ClientError(.requestTooLarge, "etcdserver: request is too large")
            }
        }
        for (key, value) in writes {
            guard let reading = readings[key], let partition = round.keys[key]?.partition,
                let tenure = fencedTenures[partition]
            else { preconditionFailure("a write-back round reads and owns all its keys") }
            let base = (reading.modRevision, reading.revision, reading.expiresAt)
            let write = WriteBuffer.Write(
                value: value,
                base: base,
                partition: partition,
                tenure: tenure
            )
            buffer.put(write, at: key.compacted)
        }
        if buffer.isFull {
            scheduleFlush(in: 0)
        } else if flushAt == nil, !writes.isEmpty {
            scheduleFlush(in: UInt64(backing.rule.delayMs ?? 0) * 1_000_000)
        }
    }

    /// The node that is leaving may take the keyspace's majority with it.
    private func flushIfMemberLeft() {
        let count = node.state.read { $0.leases.ownership.members.count }
        if count < exchange(&memberCount, with: count), flushAt != nil { scheduleFlush(in: 0) }
    }

    private func scheduleFlush(in nanoseconds: UInt64) {
        let due = node.now().instant + nanoseconds
        flushAt = due
        guard nanoseconds > 0 else { return backing.signal() }
        Runtime.task { [backing, node] in
            // Unlike the node's clock, that of a sleep runs while the machine is suspended.
            while case let now = node.now().instant, now < due {
                try await Runtime.sleep(for: .nanoseconds(due.number - now.number))
            }
            backing.signal()
        }
    }

    private func flush(among wanted: Set<ByteSlice>, _ calls: KeyspaceCalls) async throws {
        // A group that keeps failing must not keep the orphans of the later ones.
        try buffer.discardOrphans(among: wanted, on: node)
        guard wanted.contains(where: { buffer.writes[$0] != nil }) else { return }
        let calls = calls.flushing
        try await confirmHistory(at: calls.currentRevision())
        let groups = buffer.groups(of: wanted, operationsMax: operationsMax, bytesMax: bytesMax)
        let deletions =
            isKeyspaceFull ? groups.map { $0.filter { buffer.writes[$0]?.value == nil } } : []
        for keys in deletions + groups {
            var attempts = 0
            while try await !flush(keys, calls) {
                attempts += 1
                guard attempts < Self.attemptsMax else { throw ClientError.timedOut }
                _ = try await read(keys, calls)
            }
        }
    }

    /// Returns false after a conflict.
    private func flush(_ keys: [ByteSlice], _ calls: KeyspaceCalls) async throws -> Bool {
        try buffer.discardOrphans(among: keys, on: node)
        let planned: [KeyspaceCalls.Write] = keys.compactMap { key in
            buffer.writes[key].map { (key, $0.value) }
        }
        guard !planned.isEmpty else { return true }
        if fence?.allows(planned) != true { fence = try await calls.raiseFence(for: planned) }
        guard let fence else { return false }
        try await grantLeases(for: planned, fence: fence, within: node.flushGrants, calls)
        // The fence was read first, so a later owner's raise comes after it.
        try buffer.discardOrphans(among: keys, on: node)
        let pending = keys.compactMap { key in buffer.writes[key].map { (key: key, write: $0) } }
        guard !pending.isEmpty else { return true }
        let writes = pending.map { ($0.key, $0.write.value) }
        let conditions = pending.map { ($0.key, $0.write.base.modRevision) }
        guard try await commit(writes, if: conditions, of: nil, fence, calls) != nil else {
            return false
        }
        for key in keys { buffer.remove(key) }
        return true
    }

    /// If the keyspace has been replaced, drops the writes that were made to the former one, and throws.
    private func confirmHistory(at revision: Int64) async throws {
        let latest = try await KeyspaceHistory.current(of: backing, at: revision, after: history)
        guard let former = exchange(&history, with: latest), latest.replaces(former) else { return }
        discardAll()
        throw ClientError.unreachable("the keyspace has been replaced")
    }

    private func discardAll() {
        let keys = Array(buffer.writes.keys)
        for key in keys { buffer.remove(key) }
        drop(keys)
        (fence, flushFailure) = (nil, nil)
    }
}

// Invalidation.
extension BackingWorker {
    private func followKeyspace() async {
        while !Task.isCancelled {
            try? await watch(backing.keyspace())
            backing.setCoherent(until: .zero)
            if coherence.watchEnded() {
                // The keyspace may have been replaced, which a flush finds out.
                if flushAt != nil { scheduleFlush(in: 0) }
                await node.purge([backing.prefix], of: backing.tenant)
            }
            try? await Runtime.sleep(for: .nanoseconds(Self.retryNanoseconds))
        }
    }

    /// Returns or throws when events may have been missed.
    private func watch(_ calls: KeyspaceCalls) async throws {
        var watch = PrefixWatch(backing, on: node, calls)
        repeat {
            switch try await watch.next() {
            case .created: coherence.watchOpened()
            case .events(let events): invalidate(events)
            case .idle: break
            case .compacted: return
            }
            flushIfMemberLeft()
        } while try await watch.probe()
    }

    private func invalidate(_ events: [Event]) {
        let now = node.now().milliseconds
        var stale: [ByteSlice] = []
        for event in events {
            guard let change = event.kv,
                coherence.noteChange(of: change.key, at: change.modRevision)
            else { continue }
            stale.append(change.key)
            guard let write = buffer.writes[change.key], change.modRevision > write.base.revision
            else { continue }
            let isExpiry = event.type == .delete && write.hasExpiredBase(at: now)
            if !isExpiry { buffer.discardSuperseded(change.key, on: node) }
        }
        let count = UInt64(drop(stale))
        if count > 0 { node.state.withLock { $0.counters.invalidated += count } }
    }
}
