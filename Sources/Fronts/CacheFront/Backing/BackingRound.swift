internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletModel

/// Batches that share one read of their backed keys, one execution, and one commit.
///
/// It starts again when a unit turns out to need more, or an etcd client has changed a key meanwhile.
final class BackingRound {
    private struct Outcome: Sendable {
        var results: [BatchResult?]
        var needs: BackedNeeds
        var changes: [MemoryRound.Change]
        var watches: [CacheKey: WatchTable.Registration]
        var lookups: KeyCounts
        var hasJointWrite: Bool
        var mayDelay: Bool
    }

    /// A round that conflicts more often is left to its senders to retry.
    private static let conflictsMax = 8
    private static let fetchesMax = 1_024

    /// Whether a keyspace may have been changed, although `run` has thrown.
    private(set) var mayHaveCommitted = false

    private let worker: BackingWorker
    private let ranges: [BackedRange]
    private var batches: [Batch]
    private var data = BackedData()
    private var known: Set<CacheKey> = []
    private var readings: [CacheKey: KeyspaceCalls.Reading] = [:]

    private var backing: Backing { worker.backing }
    private var node: CacheNode { backing.node }

    init(_ batches: [Batch], in worker: BackingWorker) {
        (self.batches, self.worker, ranges) = (batches, worker, worker.ranges)
        data.limits = node.commitLimits
        for batch in batches {
            var start = 0
            for count in batch.units {
                let unit = batch.operations[start..<start + count]
                let isBlind = unit.allSatisfy(\.isBlindWrite)
                for key in unit.lazy.flatMap(\.keys) { add(key, isBlind: isBlind) }
                start += count
            }
        }
    }

    /// Returns a result for each batch, or nil for one that needs another round.
    func run() async throws -> [BatchResult?] {
        let (batchCount, start) = (batches.count, node.now().instant)
        var conflicts = 0
        for _ in 0..<Self.fetchesMax where node.now().instant < start + Limits.commandNanoseconds {
            guard let tenure = backing.tenure, conflicts < Self.conflictsMax else {
                throw ClientError.timedOut
            }
            let readAt = node.now().instant
            try await read(in: tenure)
            var outcome = try execute(in: tenure)
            guard outcome.results[0] != nil else {
                try await fetch(outcome.needs, in: tenure)
                continue
            }
            var isStored = false
            defer {
                let (tenant, isCertain) = (backing.tenant, !mayHaveCommitted)
                node.state.withLock {
                    $0.release(tenant, isStored: isStored, isCertain: isCertain)
                    if !isStored { $0.store.discount(outcome.lookups, of: tenant) }
                }
            }
            isStored = try await store(&outcome, in: tenure)
            guard isStored else {
                conflicts += 1
                continue
            }
            worker.coherence.keep(
                data,
                readings,
                outcome.watches,
                in: ranges,
                tenure: tenure,
                readAt: readAt
            )
            return outcome.results + repeatElement(nil, count: batchCount - batches.count)
        }
        guard conflicts == 0, batches[0].operations.contains(where: \.isScript) else {
            throw ClientError.timedOut
        }
        throw CommandError(
            "ERR not executed: finding the script's backed keys takes too many steps: declare them in KEYS"
        )
    }

    /// A delayed write needs the key's revision, to tell later changes from earlier ones.
    private func add(_ key: CacheKey, isBlind: Bool) {
        guard let range = ranges.range(of: key) else { return }
        if known.insert(key).inserted {
            data.keys.append(key)
            if isBlind, range.delayMilliseconds == nil,
                worker.keyspace(of: range).buffer.writes[key.bytes] == nil
            {
                data.unread.insert(key)
            }
        } else if !isBlind {
            data.unread.remove(key)
        }
    }

    private func read(in tenure: UInt64) async throws {
        var groups: [(keyspace: BackedKeyspace, keys: [CacheKey])] = []
        for key in data.keys {
            guard let keyspace = ranges.range(of: key).map(worker.keyspace) else { continue }
            let index = groups.firstIndex { $0.keyspace === keyspace } ?? groups.count
            if index == groups.count { groups.append((keyspace, [])) }
            if !data.unread.contains(key) { groups[index].keys.append(key) }
        }
        (readings, data.values) = ([:], [:])
        for (keyspace, keys) in groups {
            let found = try await keyspace.read(keys.map(\.bytes), in: tenure)
            for (key, reading) in zip(keys, found) {
                readings[key] = reading
                data.values[key] = keyspace.buffer.writes[key.bytes].map(\.value) ?? reading.value
            }
        }
        let now = node.now().milliseconds
        data.values = data.values.filter { $1.expiresAt == 0 || now <= $1.expiresAt }
        worker.coherence.addWatches(to: &data, readings)
    }

    /// The first unit lacks something, and so gets the round for itself.
    private func fetch(_ needs: BackedNeeds, in tenure: UInt64) async throws {
        batches.removeSubrange(1...)
        batches[0].keepFirstUnits(1)
        data.unread = []
        for key in needs.keys { add(key, isBlind: false) }
        for listing in needs.listings {
            data.listings[listing] = try await worker.listings.list(
                listing,
                in: worker,
                tenure: tenure
            )
        }
        guard needs.clears else { return }
        let clearable = ranges.filter(\.clears)
        for range in clearable { _ = try await worker.keyspace(of: range).read([], in: tenure) }
        for name in Set(clearable.map(\.keyspace)).sorted() {
            let own = clearable.filter { $0.keyspace == name }
            let hadCommitted = exchange(&mayHaveCommitted, with: true)
            defer { worker.report() }
            do {
                try await worker.keyspace(of: own[0]).clear(own, in: tenure)
            } catch {
                if CommandError(rejection: error) != nil { mayHaveCommitted = hadCommitted }
                throw error
            }
        }
        data.isCleared = true
    }

    /// The fences were read first, so a later owner raises them afterwards.
    private func execute(in tenure: UInt64) throws(ClientError) -> Outcome {
        let (now, tenant, scripts) = (node.now(), backing.tenant, node.scripts)
        defer { node.chargeTime(since: now.instant, to: tenant) }
        let outcome = node.state.withLock { state -> Outcome? in
            guard state.tenure(of: tenant, at: now) == tenure, state.ranges(of: tenant) == ranges,
                batches.allSatisfy({ state.refusal(of: $0, at: now) == nil })
            else { return nil }
            let round = MemoryRound(
                on: state.store,
                of: tenant,
                now: now.milliseconds,
                ranges: ranges,
                data: data
            )
            let results = batches.map { round.execute($0, scripts: scripts) }
            let (changes, watches) = round.finish()
            if round.hasVolatileWrites, !changes.isEmpty { state.hold(round, of: tenant) }
            return Outcome(
                results: results,
                needs: round.needs,
                changes: changes,
                watches: watches,
                lookups: round.lookups,
                hasJointWrite: round.hasJointWrite,
                mayDelay: state.mayDelayWrites(of: tenant, at: now.instant)
            )
        }
        guard let outcome else { throw .unreachable("the node does not serve the keys") }
        return outcome
    }

    /// Commits or delays the changes, and applies them to `data` and `readings`; returns false after a conflict.
    private func store(_ outcome: inout Outcome, in tenure: UInt64) async throws -> Bool {
        guard let range = outcome.changes.first.flatMap({ ranges.range(of: $0.key) }) else {
            return true
        }
        let keyspace = worker.keyspace(of: range)
        let used = outcome.changes.compactMap { ranges.range(of: $0.key) }
        let delays = used.compactMap(\.delayMilliseconds)
        let isDelayable = delays.count == used.count && !outcome.hasJointWrite
        var (values, writes) = (data.values, [(key: CacheKey, value: Store.Value?)]())
        var stored = batches.map { _ in 0 }
        for change in outcome.changes {
            let value = change.value.map {
                Store.Value($0.bytes, expiresAt: ExpiryLease.rounded($0.expiresAt))
            }
            guard value != values[change.key] else { continue }
            values[change.key] = value
            writes.append((change.key, value))
            stored[change.writer] += keyspace.buffer.growth(by: value, at: change.key.bytes)
        }
        defer { worker.report() }
        if isDelayable, outcome.mayDelay {
            let delayed = writes.compactMap { key, value in
                readings[key].map { (key.bytes, value, $0) }
            }
            try await keyspace.delay(delayed, by: delays.min() ?? 0, in: tenure)
        } else {
            // The units may have built on unflushed writes, which must not be lost without them.
            let written = Set(writes.map(\.key))
            for key in data.keys
            where keyspace.buffer.writes[key.bytes] != nil && !written.contains(key) {
                writes.append((key, values[key]))
            }
            guard try await commit(writes, to: keyspace, isFlush: isDelayable, used: used) else {
                return false
            }
        }
        data.values = values
        if isDelayable || !keyspace.session.chargesTenant { charge(stored, to: &outcome.results) }
        return true
    }

    private func commit(
        _ writes: [(key: CacheKey, value: Store.Value?)],
        to keyspace: BackedKeyspace,
        isFlush: Bool,
        used: [BackedRange]
    ) async throws -> Bool {
        guard !writes.isEmpty else { return true }
        let conditions = data.keys.compactMap { key -> KeyspaceCalls.Condition? in
            guard ranges.range(of: key)?.keyspace == keyspace.name else { return nil }
            return readings[key].map { (key.bytes, $0.modRevision) }
        }
        let planned: [KeyspaceCalls.Write] = writes.map { ($0.key.bytes, $0.value) }
        do {
            try await keyspace.requireRoom(for: planned)
            guard
                let revision = try await keyspace.commit(
                    planned,
                    if: conditions,
                    isFlush: isFlush,
                    compacts: used.contains(where: \.compacts)
                )
            else { return false }
            for (key, value) in writes {
                readings[key] = KeyspaceCalls.Reading(
                    modRevision: value == nil ? 0 : revision,
                    revision: revision
                )
            }
            return true
        } catch {
            mayHaveCommitted = keyspace.session.isInDoubt
            throw error
        }
    }

    /// Adds to the results what the keyspace stores beyond their requests, such as all of an appended value.
    private func charge(_ storedBytes: [Int], to results: inout [BatchResult?]) {
        for index in results.indices where storedBytes[index] > 0 {
            guard case .replies(let lengths, _, let surcharge)? = results[index] else { continue }
            results[index]?.surcharge = surcharge.covering(
                storedBytes: storedBytes[index],
                by: batches[index].operations.prefix(lengths.count)
            )
        }
    }
}
