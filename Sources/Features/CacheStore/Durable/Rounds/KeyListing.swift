internal import MartletKeyspace
internal import MartletModel

/// Lists, counts and deletes the saved keys of a partition by their positions.
struct KeyListing {
    /// The keys with metadata from which the share of expiring keys is estimated.
    private static let sampleSize = 1_024
    private static let clearedKeysMax = 2_048
    private static let clearedBytesMax = 1 << 20

    let keys: DurableKeys

    /// The keys that are moving, and belong to another home for the batch.
    var hidden: KeyFilter?
    private var rows: RowSet { keys.rows }

    /// A page of the keys that have not expired, and the position at which the next one begins.
    func scan(_ listing: DurableStep.Listing) -> (keys: [ByteSlice], examined: Int, next: UInt64) {
        let (page, next) = page(of: listing.positions, count: listing.count)
        let (glob, names) = (Glob(listing.pattern), page.map { $0.dropping(KeyPosition.byteCount) })
        let type = listing.type.text
        keys.store.charge(changing: page.count, bytes: glob.cost(ofMatching: names))
        let found = zip(page, names).filter { row, name in
            guard glob.matches(name) else { return false }
            let metadata = metadata(of: row)
            return !metadata.isExpired(at: keys.now)
                && (type == "any" || type == metadata.type.name)
        }
        return (found.map(\.1), page.count, next)
    }

    /// It includes the expired keys that have not been deleted yet.
    func count(at positions: Range<UInt64>) -> Int {
        let ranks = rows.ranks(of: RowTag.key.keys(at: positions))
        guard hidden != nil else { return ranks.count }
        var count = 0
        rows.visit(ranks) { if isVisible($0) { count += 1 } }
        return count
    }

    /// Deletes a page of keys, or fewer with long names, and returns the position of the rest.
    func clearPage(of positions: Range<UInt64>) -> UInt64 {
        let (doomed, next) = page(of: positions, count: Self.clearedKeysMax)
        let limit = rows.byteCountOfUnit + Self.clearedBytesMax
        for row in doomed {
            guard rows.byteCountOfUnit < limit else { return KeyPosition.of(row: row) }
            keys.delete(row: row)
        }
        return next
    }

    /// Nil only if the database has no key; it looks on from a random one.
    func randomKey(in database: UInt8) -> ByteSlice? {
        let ranks = rows.ranks(of: RowTag.key.keys(at: KeyPosition.range(of: database)))
        guard !ranks.isEmpty else { return nil }
        let start = keys.store.policy.random(below: ranks.count)
        for offset in 0..<ranks.count {
            let rank = ranks.lowerBound + (start + offset) % ranks.count
            guard let row = rows.rows(at: rank..<rank + 1).first else { break }
            if isVisible(row), !metadata(of: row.key).isExpired(at: keys.now) {
                return row.key.dropping(KeyPosition.byteCount)
            }
        }
        return nil
    }

    /// Nil for a database without keys.
    func size(of database: UInt8) -> DatabaseSize? {
        let positions = KeyPosition.range(of: database)
        let count = count(at: positions)
        guard count > 0 else { return nil }
        let ranks = rows.ranks(of: RowTag.metadata.keys(at: positions))
        let sample = ranks.prefix(Self.sampleSize)
        var (expiring, lifetime) = (0, Int64(0))
        rows.visit(sample) { row in
            guard isVisible(row), let time = row.residentValue.flatMap(KeyMetadata.init)?.expiresAt,
                time != 0
            else { return }
            expiring += 1
            lifetime += (max(0, time - keys.now) - lifetime) / Int64(expiring)
        }
        return DatabaseSize(
            database: database,
            keys: count,
            expiring: min(count, expiring * ranks.count / max(1, sample.count)),
            averageLifetime: lifetime
        )
    }

    /// The visible ones of about `count` rows, and the position of the next, or else the end of `positions`.
    private func page(of positions: Range<UInt64>, count: Int) -> (rows: [ByteSlice], next: UInt64)
    {
        let page = rows.page(
            of: RowTag.key.keys(at: positions),
            count: count,
            cursorBytes: KeyPosition.byteCount
        )
        return (
            page.rows.filter(isVisible).map(\.key),
            page.next.map { KeyPosition.of(row: $0.key) } ?? positions.upperBound
        )
    }

    private func isVisible(_ row: Row) -> Bool {
        hidden?.contains(row: row.key) != true
    }

    private func metadata(of row: ByteSlice) -> KeyMetadata {
        rows[RowTag.metadata.key(row.dropping(1))].map(keys.metadata) ?? KeyMetadata()
    }
}
