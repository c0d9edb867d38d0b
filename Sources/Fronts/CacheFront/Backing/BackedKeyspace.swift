internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// One keyspace of a tenant as its Redis clients see it: the stored keys under the unflushed writes.
final class BackedKeyspace {
    private static let conflictsMax = 8
    private static let retryNanoseconds: UInt64 = 250_000_000

    let name: String
    let session: KeyspaceSession
    private(set) var buffer = WriteBuffer()

    private let backing: Backing
    private let coherence: Coherence

    /// The tenure of the last read, in which the writes in `buffer` were made, and the keyspace that they are for.
    private var tenure: UInt64 = 0
    private var history: KeyspaceHistory?

    /// When the buffer's flush was first due, and when it is tried next.
    private var due: (first: Instant, next: Instant)?

    /// What delayed writes are answered while flushing fails; more of them would only be lost as well.
    private var flushFailure: (any Error)?

    init(_ name: String, of backing: Backing, coherence: Coherence) {
        (self.name, self.backing, self.coherence) = (name, backing, coherence)
        session = KeyspaceSession(name, of: backing)
    }

    private var node: CacheNode { backing.node }

    /// Deletions can still be flushed then, and are accepted.
    private var isFull: Bool { flushFailure?.failureReason == .noSpace }

    var unflushed: Backing.Unflushed? {
        buffer.writes.isEmpty
            ? nil
            : Backing.Unflushed(
                keyspace: name,
                count: buffer.writes.count,
                dueAt: due?.first ?? .zero
            )
    }

    func close() async { await session.close() }

    /// Also forgets the delayed writes that the keyspace has superseded.
    func read(
        _ keys: [ByteSlice],
        in tenure: UInt64,
        isFlush: Bool = false
    ) async throws -> [KeyspaceCalls.Reading] {
        if self.tenure != tenure { abandonWrites { _ in true } }
        self.tenure = tenure
        let readings = try await session.use(in: tenure, isFlush: isFlush) {
            let readings = try await session.read(keys, $0)
            try await coherence.catchUp(with: keys, readings, on: $0)
            return readings
        }
        let delays = node.state.read { $0.ranges(of: backing.tenant) }.contains {
            $0.keyspace == name && $0.delayMilliseconds != nil
        }
        if delays || !buffer.writes.isEmpty, let revision = readings.first?.revision {
            try await confirmHistory(at: revision)
        }
        let now = node.now().milliseconds
        let superseded = zip(keys, readings).filter {
            buffer.isSuperseded($0, by: $1.modRevision, at: now)
        }
        supersede(superseded.map(\.0))
        return readings
    }

    /// Takes the events of a watch, and a change of the keyspace itself if there are none.
    func noteChanges(_ changes: [RangeWatch.Change]) {
        let now = node.now().milliseconds
        // The keyspace may have been replaced, which a flush finds out.
        if changes.isEmpty, due != nil { schedule(in: 0) }
        supersede(
            changes.filter { change in
                guard let write = buffer.writes[change.key] else { return false }
                return change.revision > write.base.revision
                    && !(change.isDeletion && write.hasExpiredBase(at: now))
            }.map(\.key)
        )
    }

    func requireRoom(for writes: [KeyspaceCalls.Write]) async throws {
        try await session.use(in: tenure) {
            try await session.upkeep.requireRoom(for: writes, after: buffer.storedBytes, $0)
        }
    }

    /// Returns the revision of the commit, which replaces delayed writes, or nil after a conflict.
    func commit(
        _ writes: [KeyspaceCalls.Write],
        if conditions: [KeyspaceCalls.Condition],
        isFlush: Bool,
        compacts: Bool
    ) async throws -> Int64? {
        let revision = try await session.use(in: tenure, isFlush: isFlush) {
            try await session.commit(writes, if: conditions, $0)
        }
        guard let revision else { return nil }
        for (key, _) in writes { buffer.remove(key) }
        coherence.noteOwn(writes, at: revision)
        await session.upkeep.noteWrites(writes.count, at: revision, compacts: compacts)
        return revision
    }

    /// Deletes all keys of the ranges in one commit.
    func clear(_ ranges: [BackedRange], in tenure: UInt64) async throws {
        for _ in 0..<Self.conflictsMax {
            _ = try await read([], in: tenure)
            guard backing.tenure == tenure else { break }
            // Copies must not be served while the outcome is open.
            await coherence.dropCopies(in: ranges)
            let revision = try await session.use(in: tenure) {
                try await session.commit([], deleting: ranges.map(\.keys), if: [], $0)
            }
            guard let revision else { continue }
            for key in buffer.keys where ranges.range(of: CacheKey(key)) != nil {
                buffer.remove(key)
            }
            await session.upkeep.noteWrites(
                1,
                at: revision,
                compacts: ranges.contains(where: \.compacts)
            )
            return
        }
        throw CommandError.noOwner
    }

    func delay(
        _ writes: [(key: ByteSlice, value: Store.Value?, base: KeyspaceCalls.Reading)],
        by milliseconds: Int,
        in tenure: UInt64
    ) async throws {
        guard !writes.isEmpty else { return }
        if let flushFailure, !isFull { throw flushFailure }
        guard !isFull || writes.allSatisfy({ $0.value == nil }) else { throw CommandError.noRoom }
        try await requireRoom(for: writes.map { ($0.key, $0.value) })
        guard backing.tenure == tenure else { throw ClientError.timedOut }
        if buffer.writes.isEmpty { due = nil }
        for (key, value, base) in writes { buffer.put(value, at: key.compacted, over: base) }
        schedule(in: buffer.isFull ? 0 : UInt64(milliseconds) * 1_000_000)
    }

    /// Calls `progress` whenever the buffer may have shrunk.
    func flushIfDue(isForced: Bool, progress: () -> Void) async {
        guard let due, isForced || node.now().instant >= due.next else { return }
        defer { progress() }
        do {
            for keys in try await groupsToFlush() {
                try await flush(keys)
                progress()
            }
            (flushFailure, self.due) = (nil, nil)
        } catch {
            (flushFailure, self.due) = (error, nil)
            schedule(in: Self.retryNanoseconds)
            self.due?.first = due.first
            if await history?.hasEnded(on: backing.local) == true { discardAll() }
        }
    }

    /// Gives up delayed writes, and counts them as lost.
    func abandonWrites(where isLost: (ByteSlice) -> Bool) {
        let keys = buffer.keys.filter(isLost)
        discard(keys)
        if !keys.isEmpty { node.state.withLock { $0.lostWrites.add(keys.count) } }
    }

    /// Drops the writes to a keyspace that is gone.
    func discardAll() {
        discard(buffer.keys)
        session.reset()
    }

    private func discard(_ keys: [ByteSlice]) {
        for key in keys { buffer.remove(key) }
        if buffer.writes.isEmpty { (flushFailure, due) = (nil, nil) }
        coherence.forget(keys)
    }

    /// Gives up the writes of keys that have changed in the keyspace.
    private func supersede(_ keys: [ByteSlice]) {
        guard !keys.isEmpty else { return }
        discard(keys)
        let (now, tenant, tenure) = (node.now(), backing.tenant, tenure)
        node.state.withLock { state in
            let permission = state.flushPermission(for: tenant, since: tenure, at: now)
            for _ in keys {
                state.lostWrites.noteSuperseded(
                    in: tenant.cachePartition,
                    permission: permission,
                    at: now.instant
                )
            }
        }
    }

    /// Gives up the writes if another node may have served their keys, and throws if that is not known now.
    private func confirmTenure() throws(ClientError) {
        let (now, tenant, tenure) = (node.now(), backing.tenant, tenure)
        switch node.state.read({ $0.flushPermission(for: tenant, since: tenure, at: now) }) {
        case .granted: return
        case .postponed: throw .unreachable("the node has no lease")
        case .denied: abandonWrites { _ in true }
        }
    }

    private func groupsToFlush() async throws -> [[ByteSlice]] {
        if !buffer.writes.isEmpty { try confirmTenure() }
        guard !buffer.writes.isEmpty else { return [] }
        let revision = try await session.use(in: tenure, isFlush: true) {
            try await $0.currentRevision()
        }
        try await confirmHistory(at: revision)
        let groups = buffer.groups()
        return (isFull ? groups.map { $0.filter { buffer.writes[$0]?.value == nil } } : []) + groups
    }

    private func flush(_ keys: [ByteSlice]) async throws {
        let ranges = node.state.read { $0.ranges(of: backing.tenant) }
        let compacts = ranges.contains { $0.keyspace == name && $0.compacts }
        for attempt in 0..<Self.conflictsMax {
            if attempt > 0 { _ = try await read(keys, in: tenure, isFlush: true) }
            // The fence was read first, so a later owner's raise comes after it.
            try confirmTenure()
            let pending = keys.compactMap { key in buffer.writes[key].map { (key: key, write: $0) }
            }
            guard !pending.isEmpty else { return }
            let (writes, conditions) = (
                pending.map { ($0.key, $0.write.value) },
                pending.map { ($0.key, $0.write.base.modRevision) }
            )
            if try await commit(writes, if: conditions, isFlush: true, compacts: compacts) != nil {
                return
            }
        }
        throw ClientError.timedOut
    }

    private func schedule(in nanoseconds: UInt64) {
        let next = node.now().instant + nanoseconds
        guard due.map({ next < $0.next }) ?? true else { return }
        due = (min(next, due?.first ?? next), next)
        Runtime.task { [backing] in
            // Unlike the node's clock, that of a sleep runs while the machine is suspended.
            while case let now = backing.node.now().instant, now < next {
                try await Runtime.sleep(for: .nanoseconds(next.number - now.number))
            }
            backing.post()
        }
    }

    /// If the keyspace has been replaced, drops the writes that were made to the former one, and throws.
    private func confirmHistory(at revision: Int64) async throws {
        let latest = try await KeyspaceHistory.current(
            of: name,
            in: backing,
            at: revision,
            after: history
        )
        guard let former = exchange(&history, with: latest), latest.replaces(former) else { return }
        discardAll()
        throw ClientError.unreachable("the keyspace has been replaced")
    }
}
