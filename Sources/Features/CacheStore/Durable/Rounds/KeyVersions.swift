internal import MartletKeyspace
internal import MartletModel

/// The versions of a partition's keys, for reads that span partitions; unlike `WatchRows`, they need no write.
///
/// A key's version is the revision of its last write. An absent key has no row, so the leader remembers since
/// when it has known the key to be absent, and forgets that when the key is deleted again. A version can
/// therefore end without a change, and `WATCH` uses these only until an upgrade from 0.2.0 is finalized.
struct KeyVersions: Sendable {
    private typealias Absence = (position: UInt64, since: Revision)

    /// A round copies only the buckets that it changes; a full one forgets its oldest key.
    private static let bucketCount: UInt64 = 256
    private static let bucketSizeMax = 256

    /// Empty until an absent key is watched.
    private var buckets: [[Absence]] = []

    /// A key that `isChanged` in this round keeps its version only if the round does not change it again.
    mutating func version(
        of key: CacheKey,
        in keys: DurableKeys,
        remembers: Bool
    ) -> (number: Int64, isChanged: Bool) {
        // This deletes a key that has expired.
        keys.load(key)
        keys.save()
        let (rows, names) = (keys.rows, RowTag.rows(of: key))
        let isChanged = rows.isChanged(names.key) || rows.isChanged(names.metadata)
        var revision = isChanged ? rows.base.revision.next : rows.base.revision
        if let row = rows[names.key] {
            if !isChanged { revision = max(row.revision, rows[names.metadata]?.revision ?? .zero) }
            return (revision.number, isChanged)
        }
        let position = KeyPosition.of(row: names.key)
        let bucket = Int(position % Self.bucketCount)
        if !isChanged, !buckets.isEmpty,
            let known = buckets[bucket].first(where: { $0.position == position })
        {
            revision = known.since
        } else if remembers {
            if buckets.isEmpty { buckets = Array(repeating: [], count: Int(Self.bucketCount)) }
            buckets[bucket].removeAll { $0.position == position }
            if buckets[bucket].count == Self.bucketSizeMax { buckets[bucket].removeFirst() }
            buckets[bucket].append((position, revision))
        }
        return (-revision.number, isChanged)
    }

    mutating func noteDeletion(of row: ByteSlice, at revision: Revision) {
        guard !buckets.isEmpty else { return }
        let position = KeyPosition.of(row: row)
        let bucket = Int(position % Self.bucketCount)
        guard let index = buckets[bucket].firstIndex(where: { $0.position == position }),
            buckets[bucket][index].since < revision
        else { return }
        buckets[bucket].remove(at: index)
    }
}
