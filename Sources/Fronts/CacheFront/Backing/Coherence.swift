internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel

/// Keeps the cached copies of a tenant's backed keys, and their versions for `WATCH`, in step with the keyspaces.
final class Coherence {
    /// How far a watch may be behind while copies are served.
    static let lagNanoseconds: UInt64 = 3_000_000_000

    private struct Watch {
        let number: Int
        let range: BackedRange
        let tenure: UInt64
        let task: Task<Void, Never>
        var currentAsOf: Instant

        /// The changes up to this revision have been applied.
        var revision: Int64

        /// The revisions of this node's writes that the watch has yet to pass, in order.
        var ownRevisions: ArraySlice<Int64> = []
    }

    private let backing: Backing
    private var watches: [Watch] = []
    private var lastNumber = 0
    private var versions = WatchTable()

    init(_ backing: Backing) { self.backing = backing }

    private var node: CacheNode { backing.node }

    /// Ends the versions of keys that were put and deleted again, which neither a read nor a late watch shows.
    func catchUp(
        with keys: [ByteSlice],
        _ readings: [KeyspaceCalls.Reading],
        on calls: KeyspaceCalls
    ) async throws {
        for watch in watches where !versions.isEmpty {
            let absent = zip(keys, readings).filter { key, reading in
                guard reading.modRevision == 0, let version = versions[CacheKey(key)] else {
                    return false
                }
                return watch.range.keys.contains(key)
                    && reading.revision > max(version.stored.revision, watch.revision)
            }
            guard let latest = absent.map(\.1.revision).max() else { continue }
            let keys = absent.map(\.0).sorted()
            let changes = try await RangeWatch.changes(
                of: keys[0]...keys[keys.count - 1],
                in: watch.revision + 1...latest,
                on: calls.flushClient
            )
            if let changes {
                endVersions(changes)
            } else {
                for key in keys { versions[CacheKey(key)] = nil }
            }
        }
    }

    /// Gives a round the versions of those of its keys that are unchanged.
    func addWatches(to data: inout BackedData, _ readings: [CacheKey: KeyspaceCalls.Reading]) {
        let now = node.now().milliseconds
        versions.maintain(now: now)
        data.hasRoomForWatches = versions.makeRoom(
            bytesMax: node.settings.memoryBytes / 16,
            now: now
        )
        data.watches = [:]
        for key in data.keys {
            guard let version = versions[key] else { continue }
            if let reading = readings[key] {
                // The deletion of an expired key changes nothing.
                let isSame =
                    reading.modRevision == version.stored.modRevision
                    || reading.modRevision == 0 && !version.exists
                guard isSame, version.exists == (data.values[key] != nil) else { continue }
            }
            data.watches[key] = version
        }
    }

    /// Caches the values and keeps the versions with which a round has ended, and watches their ranges.
    func keep(
        _ data: BackedData,
        _ readings: [CacheKey: KeyspaceCalls.Reading],
        _ latest: [CacheKey: WatchTable.Registration],
        in ranges: [BackedRange],
        tenure: UInt64,
        readAt: Instant
    ) {
        var copies: [(CacheKey, Store.Value)] = []
        for key in data.keys {
            guard let reading = readings[key], let range = ranges.range(of: key) else { continue }
            if !watches.contains(where: { $0.range.keys == range.keys }) {
                let revision = data.keys.filter { range.keys.contains($0.bytes) }.compactMap {
                    readings[$0]?.revision
                }.min()
                open(range, after: revision ?? 0, in: tenure, at: readAt)
            }
            var version = latest[key]
            version?.stored = (reading.modRevision, reading.revision)
            version?.exists = data.values[key] != nil
            versions[key] = version
            if let value = data.values[key] { copies.append((key, value)) }
        }
        let (now, tenant) = (node.now(), backing.tenant)
        // A watch of an earlier tenure is about to end.
        guard !copies.isEmpty, watches.allSatisfy({ $0.tenure == tenure }) else { return }
        node.state.withLock { state in
            guard state.tenure(of: tenant, at: now) == tenure else { return }
            for (key, value) in copies {
                state.store.putCopy(value, at: key, of: tenant, now: now.milliseconds)
            }
        }
    }

    /// Records a commit, whose events then neither drop a copy nor count as changes for `WATCH`.
    func noteOwn(_ writes: [KeyspaceCalls.Write], at revision: Int64) {
        // Deleting what is absent makes no revision, and the latest is then another client's.
        for index in watches.indices
        where writes.contains(where: {
            $0.value != nil && watches[index].range.keys.contains($0.key)
        }) {
            watches[index].ownRevisions.append(revision)
        }
        for (key, value) in writes where !versions.isEmpty {
            versions[CacheKey(key)]?.stored = (value == nil ? 0 : revision, revision)
        }
    }

    /// Takes keys whose unflushed writes have been given up.
    func forget(_ keys: [ByteSlice]) {
        for key in keys { versions[CacheKey(key)] = nil }
        backing.dropCopies(of: keys)
    }

    /// Returns the changes that others have made to a range, of which there are none if its watch has ended.
    func apply(_ update: RangeWatch.Update) async -> (BackedRange, [RangeWatch.Change])? {
        guard let index = watches.firstIndex(where: { $0.number == update.watch }) else {
            return nil
        }
        let range = watches[index].range
        switch update.content {
        case .closed:
            await closeWatches { $0 == range }
            return (range, [])
        case .current(let time, let revision):
            watches[index].currentAsOf = time
            watches[index].revision = max(watches[index].revision, revision)
            publish()
            return nil
        case .changes(let changes):
            let foreign = changes.filter { change in
                watches[index].ownRevisions = watches[index].ownRevisions.drop {
                    $0 < change.revision
                }
                return watches[index].ownRevisions.first != change.revision
            }
            watches[index].revision = max(watches[index].revision, changes.last?.revision ?? 0)
            endVersions(foreign)
            let count = UInt64(backing.dropCopies(of: foreign.map(\.key)))
            if count > 0 { node.state.withLock { $0.counters.invalidated += count } }
            return foreign.isEmpty ? nil : (range, foreign)
        }
    }

    private func endVersions(_ changes: [RangeWatch.Change]) {
        for change in changes where !versions.isEmpty {
            let key = CacheKey(change.key)
            guard let version = versions[key], change.revision > version.stored.revision,
                version.exists || !change.isDeletion
            else { continue }
            versions[key] = nil
        }
    }

    func closeWatches(where isEnded: (BackedRange) -> Bool) async {
        let ended = watches.filter { isEnded($0.range) }
        guard !ended.isEmpty else { return }
        let ranges = ended.map(\.range)
        for watch in ended { watch.task.cancel() }
        await dropCopies(in: ranges)
        versions.removeAll { key, _ in ranges.range(of: key) != nil }
        watches.removeAll { isEnded($0.range) }
        publish()
        for watch in ended { await watch.task.value }
    }

    func dropCopies(in ranges: [BackedRange]) async {
        backing.setCoherent(until: .zero)
        await node.purge(backing.tenant) { key, isCopy in isCopy && ranges.range(of: key) != nil }
        publish()
    }

    private func open(
        _ range: BackedRange,
        after revision: Int64,
        in tenure: UInt64,
        at time: Instant
    ) {
        lastNumber += 1
        let watch = RangeWatch(number: lastNumber, range: range, backing: backing)
        let task = Runtime.task { await watch.run(after: revision, in: tenure) }
        watches.append(
            Watch(
                number: lastNumber,
                range: range,
                tenure: tenure,
                task: task,
                currentAsOf: time,
                revision: revision
            )
        )
        publish()
    }

    private func publish() {
        backing.setCoherent(
            until: watches.map { $0.currentAsOf + Self.lagNanoseconds }.min() ?? .zero
        )
    }
}
