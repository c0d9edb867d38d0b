internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Lists and counts a tenant's backed keys in their order, whether they are stored or unflushed.
///
/// A cursor is a number, so the owner remembers the key at which each scan continues. If it has forgotten that,
/// the scan returns the backed keys again from their beginning.
final class StoredListings {
    private static let pageKeys = 4_096
    private static let keyOverheadBytes = 64

    /// The cursors that are kept at least, and half of those at most.
    private static let cursorsMin = 1_024

    private var cursors: (recent: [UInt64: ByteSlice], older: [UInt64: ByteSlice]) = ([:], [:])

    func list(
        _ listing: BackedNeeds.Listing,
        in worker: BackingWorker,
        tenure: UInt64
    ) async throws -> BackedData.Listed {
        var listed = BackedData.Listed()
        switch listing {
        case .count(let isRequired):
            for range in worker.ranges {
                do {
                    listed.count += try await count(
                        range,
                        in: worker.keyspace(of: range),
                        tenure: tenure
                    )
                } catch {
                    if isRequired { throw error }
                }
            }
        case .all(let pattern):
            let (backing, buffers) = (worker.backing, worker.backing.node.buffers)
            let holder = await backing.local.metadata()?.tenancy.holder(of: backing.tenant)
            var room = max(64 << 10, holder.map { buffers.available(to: $0) / 3 } ?? 0)
            var start: ByteSlice? = .empty
            while let next = start {
                let page = try await page(from: next, pattern, Self.pageKeys, worker, tenure)
                room -= page.names.reduce(0) { $0 + $1.count + Self.keyOverheadBytes }
                guard room >= 0 else {
                    throw CommandError(
                        "OOM too many stored keys match: use SCAN, or a narrower pattern"
                    )
                }
                listed.names += page.names
                start = page.next
            }
        case .page(let pattern, let cursor, let count):
            let start = cursors.recent[cursor] ?? cursors.older[cursor] ?? .empty
            let page = try await page(
                from: start,
                pattern,
                min(count, Self.pageKeys),
                worker,
                tenure
            )
            (listed.names, listed.cursor) = (page.names, page.next.map(remember) ?? 0)
        }
        return listed
    }

    private func remember(_ key: ByteSlice) -> UInt64 {
        let cursor = FNV1a.hash(of: key) % (ScanPlan.backedFlag - 1) + 1
        if cursors.recent.count >= Self.cursorsMin { cursors = ([:], cursors.recent) }
        cursors.recent[cursor] = key
        return cursor
    }

    private func count(
        _ range: BackedRange,
        in keyspace: BackedKeyspace,
        tenure: UInt64
    ) async throws -> Int {
        _ = try await keyspace.read([], in: tenure)
        let request = RangeRequest(
            key: range.keys.lowerBound,
            rangeEnd: range.keys.upperBound,
            countOnly: true
        )
        let stored = try await keyspace.session.use(in: tenure) {
            try await $0.client.call(request).count
        }
        return keyspace.buffer.writes.reduce(Int(stored)) { sum, entry in
            guard range.keys.contains(entry.key) else { return sum }
            return sum + (entry.value.value == nil ? 0 : 1)
                - (entry.value.base.modRevision == 0 ? 0 : 1)
        }
    }

    /// Examines up to `limit` stored keys; `next` is nil after the last.
    private func page(
        from start: ByteSlice,
        _ pattern: ByteSlice,
        _ limit: Int,
        _ worker: BackingWorker,
        _ tenure: UInt64
    ) async throws -> (names: [ByteSlice], next: ByteSlice?) {
        let (glob, node) = (Glob(pattern), worker.backing.node)
        var (names, remaining) = ([ByteSlice](), limit)
        for range in worker.ranges {
            guard let keys = range.keys(matching: pattern), start < keys.upperBound else {
                continue
            }
            let (keyspace, first) = (worker.keyspace(of: range), max(start, keys.lowerBound))
            guard remaining > 0 else { return (names, first) }
            _ = try await keyspace.read([], in: tenure)
            let request = RangeRequest(
                key: first,
                rangeEnd: keys.upperBound,
                limit: Int64(remaining),
                keysOnly: true
            )
            let page = try await keyspace.session.use(in: tenure) {
                try await $0.client.call(request)
            }
            let (now, delayed) = (node.now(), keyspace.buffer.writes)
            let next = page.more ? page.kvs.last.map { ByteSlice($0.key.array + [0]) } : nil
            var found = page.kvs.filter { delayed[$0.key] == nil }.map {
                ($0.key, ExpiryLease.deadline(of: $0.lease))
            }
            let covered = first..<(next ?? keys.upperBound)
            for key in delayed.keys.filter(covered.contains).sorted() {
                if let value = delayed[key]?.value { found.append((key, value.expiresAt)) }
            }
            for (key, expiresAt) in found
            where key.count <= CacheKey.bytesMax
                && (expiresAt == 0 || now.milliseconds <= expiresAt) && glob.matches(key)
            {
                names.append(key.compacted)
            }
            node.chargeTime(since: now.instant, to: worker.backing.tenant)
            guard next == nil else { return (names, next) }
            remaining -= page.kvs.count
        }
        return (names, nil)
    }
}
