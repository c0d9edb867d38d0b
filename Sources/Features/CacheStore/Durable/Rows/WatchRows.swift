internal import MartletKeyspace
internal import MartletModel

/// A partition's `WatchTable`, in rows, so that a registration outlasts elections and moves with its key.
///
///     version · time of renewal: 8 bytes each, little-endian · for a stream, its `streamState`
struct WatchRows {
    /// A `WATCH` of a key that has a younger registration writes nothing.
    private static let renewalMilliseconds: Int64 = 1_000

    /// A full partition still registers `WatchTable.smallCount` keys whose names are no longer.
    private static let freeNameBytes = 256
    private static let rowsPerPage: Int = 2_048

    let rows: RowSet

    static func row(of key: CacheKey) -> ByteSlice {
        RowTag.watch.key(at: KeyPosition.of(key), name: key.bytes)
    }

    var count: Int { rows.ranks(of: RowTag.watch.keys).count }

    subscript(key: CacheKey) -> WatchTable.Registration? {
        rows[Self.row(of: key)].flatMap { contents(of: $0).registration }
    }

    func contents(of row: Row) -> (registration: WatchTable.Registration?, streamState: ByteSlice) {
        let value = rows.value(of: row)
        var reader = ByteReader(value)
        return (try? reader.registration(), value.dropping(reader.position))
    }

    /// Returns the key's version, which is `fresh` unless the key is being watched already.
    func watch(_ key: CacheKey, fresh: Int64, now: Int64) -> Int64 {
        let former = self[key]
        if let former, abs(now - former.renewedAt) < Self.renewalMilliseconds {
            return former.version
        }
        let registration = WatchTable.Registration(
            version: former?.version ?? fresh,
            renewedAt: now
        )
        let row = Self.row(of: key)
        let isFree =
            former != nil || key.bytes.count <= Self.freeNameBytes && count < WatchTable.smallCount
        rows.set(row, to: encoded(registration, in: row), needsRoom: !isFree)
        return registration.version
    }

    /// Follows the rows of a key that has moved here.
    func adopt(_ registration: WatchTable.Registration?, of key: CacheKey) {
        let row = Self.row(of: key)
        guard registration != nil || rows[row] != nil else { return }
        rows.setUnchecked(row, to: registration.map { encoded($0, in: row) })
    }

    /// Ends as many registrations as suit one unit, and returns whether none remains.
    func endPage() -> Bool {
        for row in rows.rows(at: rows.ranks(of: RowTag.watch.keys).prefix(Self.rowsPerPage))
        where rows.byteCountOfUnit < KeyPiece.stepBytes {
            rows.set(row.key, to: nil)
        }
        return count == 0
    }

    /// Ends the registrations of the keys that the current unit has changed, unless it has made them.
    func endChanged() {
        guard rows.byteCountOfUnit > 0 else { return }
        let changes = rows.changesOfUnit
        let own = Set(changes.lazy.filter { $0.key[0] == RowTag.watch.rawValue }.map(\.key))
        for (key, _) in changes
        where key[0] == RowTag.key.rawValue || key[0] == RowTag.metadata.rawValue {
            guard let row = rows[RowTag.watch.key(key.dropping(1))], !own.contains(row.key) else {
                continue
            }
            if key[0] == RowTag.metadata.rawValue, case let state = contents(of: row).streamState,
                !state.isEmpty, state == streamState(for: row.key)
            {
                continue
            }
            rows.setUnchecked(row.key, to: nil)
        }
    }

    private func encoded(_ registration: WatchTable.Registration, in row: ByteSlice) -> ByteSlice {
        ByteSlice {
            $0.registration(registration)
            $0.slice(streamState(for: row))
        }
    }

    /// Empty unless the key is a stream, whose metadata also changes with its groups and its sweep.
    private func streamState(for row: ByteSlice) -> ByteSlice {
        guard let found = rows[RowTag.metadata.key(row.dropping(1))],
            let metadata = KeyMetadata(rows.value(of: found)), metadata.type == .stream
        else { return .empty }
        return ByteSlice {
            $0.integer(metadata.expiresAt)
            $0.slice(StreamValue.entryState(in: metadata.summary.header))
        }
    }
}

/// Forgets the old registrations of a crowded partition, in steps.
struct WatchSweep: Sendable {
    private static let rowsPerStep = 4_096
    private static let fullCount = 131_072

    private var dueAt: Int64 = 0

    /// The next row of the pass; nil between passes.
    private var cursor: ByteSlice?

    func isDue(at now: Int64) -> Bool { now >= dueAt }

    mutating func noteRegistration(at now: Int64) {
        dueAt = min(dueAt, now + WatchTable.fullAgeMilliseconds)
    }

    mutating func step(in watches: WatchRows, now: Int64) {
        guard isDue(at: now) else { return }
        let (rows, count, all) = (watches.rows, watches.count, RowTag.watch.keys)
        guard count > WatchTable.smallCount else { return (dueAt, cursor) = (.max, nil) }
        let age =
            count < Self.fullCount ? WatchTable.ageMilliseconds : WatchTable.fullAgeMilliseconds
        let rest = rows.ranks(of: (cursor.take() ?? all.lowerBound)..<all.upperBound)
        for (number, row) in rows.rows(at: rest.prefix(Self.rowsPerStep + 1)).enumerated() {
            guard number < Self.rowsPerStep, rows.byteCountOfUnit < RowSet.unitBytesMax / 8 else {
                return cursor = row.key
            }
            let renewedAt = watches.contents(of: row).registration?.renewedAt ?? 0
            if now - renewedAt > age { rows.set(row.key, to: nil) }
        }
        dueAt = now + WatchTable.fullAgeMilliseconds
    }
}
