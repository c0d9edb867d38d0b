internal import MartletKeyspace
internal import MartletModel

/// Deletes a partition's expired keys, fields and receipts, and the rows that collections have left, in steps.
///
/// While it has work, a step grows with the rows written since the last one, so that it keeps up with any client.
struct Sweep: Sendable {
    private static let deletionsMin = 256
    private static let deletionsMax = 16_384

    /// While steps use up their deletions, each may make more than the last, up to this many more.
    private static let backlogDeletionsMax = 1_536

    /// How many more keys a step examines, or rows of collections it deletes, than it deletes keys.
    private static let rowsPerDeletion = 8
    private static let examinedMin = 8_192
    private static let pauseMilliseconds: Int64 = 100

    /// The last revision whose receipts no sender needs; nil once they are deleted.
    var expiredReceipts: Revision?

    /// The earliest expiry of the keys that the current pass has kept, or that were written during it.
    private var earliestExpiry: Int64 = 0

    /// The next metadata row of the pass; nil between passes.
    private var cursor: ByteSlice?
    private var pausedUntil: Int64 = 0
    private var mayHaveGarbage = true
    private var writtenRows = 0
    private var backlogDeletions = 0

    func isDue(at now: Int64) -> Bool {
        mayHaveGarbage || expiredReceipts != nil || cursor != nil || isPassDue(at: now)
    }

    mutating func note(_ change: RowWrites.Change) {
        guard let value = change.value else { return }
        if mayHaveGarbage || cursor != nil { writtenRows += 1 }
        if change.key[0] == RowTag.garbage.rawValue { mayHaveGarbage = true }
        if change.key[0] == RowTag.metadata.rawValue { keep(KeyMetadata(value)) }
    }

    mutating func step(in keys: DurableKeys, sparing isSpared: (ByteSlice) -> Bool) {
        let count = min(Self.deletionsMin + exchange(&writtenRows, with: 0), Self.deletionsMax)
        if mayHaveGarbage { collectGarbage(in: keys.rows, count: Self.rowsPerDeletion * count) }
        if let revision = expiredReceipts { removeReceipts(through: revision, in: keys.rows) }
        if cursor == nil, isPassDue(at: keys.now) {
            (cursor, earliestExpiry) = (RowTag.metadata.keys.lowerBound, .max)
        }
        guard let cursor else { return }
        var left = count + backlogDeletions
        for (row, metadata) in findDue(from: cursor, in: keys, count: left) {
            let isFull = keys.rows.byteCountOfUnit >= RowSet.unitBytesMax / 2
            let isLeft = isFull || isSpared(row.dropping(KeyPosition.byteCount))
            let done = isLeft ? 0 : reclaim(row, metadata, in: keys, limit: left)
            if done == 0 { keep(metadata) }
            left -= done
            // The key may have more to reclaim.
            guard left > 0, !isFull else {
                self.cursor = row
                break
            }
        }
        backlogDeletions =
            left > 0 ? 0 : min(count + 2 * backlogDeletions, Self.backlogDeletionsMax)
        if self.cursor == nil { pausedUntil = keys.now + Self.pauseMilliseconds }
    }

    /// Deletes an expired key, or else expired fields or a stream's trimmed rows, and returns their number.
    private func reclaim(
        _ row: ByteSlice,
        _ metadata: KeyMetadata,
        in keys: DurableKeys,
        limit: Int
    ) -> Int {
        let keyRow = RowTag.key.key(row.dropping(1))
        guard !keys.isLocked(keyRow) else { return 0 }
        guard !metadata.isExpired(at: keys.now) else {
            keys.delete(row: keyRow)
            keys.ownCounts.expired += 1
            return 1
        }
        let key = CacheKey(row: row)
        keys.load(key)
        defer { keys.save() }
        return keys.store.withKey(key, of: keys.tenant, now: keys.now) { $0.reclaim(limit: limit) }
    }

    private func isPassDue(at now: Int64) -> Bool { now > max(earliestExpiry, pausedUntil) }

    private mutating func keep(_ metadata: KeyMetadata?) {
        guard let time = metadata?.dueAt, time != 0 else { return }
        earliestExpiry = min(earliestExpiry, time)
    }

    private mutating func collectGarbage(in rows: RowSet, count: Int) {
        let markers = rows.ranks(of: RowTag.garbage.keys)
        mayHaveGarbage = !markers.isEmpty
        var doomed: [Row] = []
        for marker in rows.rows(at: markers.prefix(count)) where doomed.count < count {
            let ranks = rows.ranks(of: StoredCollection.keys(of: marker.key.dropping(1)))
            let part = ranks.prefix(count - doomed.count)
            doomed += rows.rows(at: part) + (part == ranks ? [marker] : [])
        }
        for row in doomed where rows.byteCountOfUnit < RowSet.unitBytesMax / 4 {
            rows.set(row.key, to: nil)
        }
    }

    private mutating func removeReceipts(through revision: Revision, in rows: RowSet) {
        var doomed: [ByteSlice] = []
        rows.visit(rows.ranks(of: RowTag.receipt.keys)) { row in
            if row.revision <= revision, doomed.count < Self.deletionsMin { doomed.append(row.key) }
        }
        for key in doomed { rows.set(key, to: nil) }
        if doomed.count < Self.deletionsMin { expiredReceipts = nil }
    }

    /// Advances the cursor, and returns up to `count` metadata rows that are due.
    private mutating func findDue(
        from start: ByteSlice,
        in keys: DurableKeys,
        count: Int
    ) -> [(row: ByteSlice, metadata: KeyMetadata)] {
        let (rows, limit) = (keys.rows, max(Self.examinedMin, Self.rowsPerDeletion * count))
        var (due, examined) = ([(row: ByteSlice, metadata: KeyMetadata)](), 0)
        cursor = nil
        rows.visit(rows.ranks(of: start..<RowTag.metadata.keys.upperBound).prefix(limit + 1)) {
            row in
            guard cursor == nil else { return }
            guard due.count < count, examined < limit else { return cursor = row.key }
            examined += 1
            guard let metadata = KeyMetadata(row.residentValue ?? rows.value(of: row)) else {
                return
            }
            metadata.isDue(at: keys.now) ? due.append((row.key, metadata)) : keep(metadata)
        }
        return due
    }
}
