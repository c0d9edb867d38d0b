internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel

/// The keys of one partition, for the units that a round executes.
final class DurableScope: KeyScope {
    private static let stopped = CommandError("ERR the script cannot continue")

    private(set) var versions: KeyVersions

    /// Whether a unit has got a version that a further change in this round would not alter.
    private(set) var endsRound = false

    /// These two are those of the current batch.
    var listing: KeyListing
    var layout: UInt64 = 0

    /// Whether a version is for a `WATCH`, and must last until its key changes.
    var registers = false

    private let keys: DurableKeys
    private let byteCount: Int
    private var watches: WatchRows { WatchRows(rows: keys.rows) }

    /// False spares the writes of the round a search for registrations.
    lazy var mayHaveWatches =
        keys.rows.base.rank(of: RowTag.watch.keys.lowerBound)
        < keys.rows.base.rank(of: RowTag.watch.keys.upperBound)

    init(_ keys: DurableKeys, versions: KeyVersions, byteCount: Int) {
        (self.keys, self.versions, self.byteCount) = (keys, versions, byteCount)
        listing = KeyListing(keys: keys)
    }

    func load(_ key: CacheKey, for access: Command.Access) throws(CommandError) {
        keys.load(key)
        if keys.rows.failure != nil { throw Self.stopped }
    }

    func version(of key: CacheKey) -> Int64 {
        guard key.bytes.count <= CacheKey.bytesMax else { return 0 }
        guard !registers else { return watch(key) }
        let (number, isChanged) = versions.version(of: key, in: keys, remembers: true)
        endsRound = endsRound || isChanged
        return number &+ versionOffset
    }

    func isUnchanged(_ key: CacheKey, since version: Int64) -> Bool {
        guard key.bytes.count <= CacheKey.bytesMax else { return true }
        let (number, isChanged) = versions.version(of: key, in: keys, remembers: false)
        if mayHaveWatches, isChanged { watches.endChanged() }
        return !isChanged && number &+ versionOffset == version || watches[key]?.version == version
    }

    /// Follows each unit: its changes end the keys' registrations, and wake the clients that wait for them.
    func noteChanges() {
        let rows = keys.rows
        guard rows.failure == nil, rows.byteCountOfUnit > 0 else { return }
        if mayHaveWatches { watches.endChanged() }
        guard let blocked = keys.audience?.blocked, !blocked.isEmpty else { return }
        // Only collections are awaited, and each change of one writes or deletes its metadata.
        for (row, value) in rows.changesOfUnit where row[0] == RowTag.metadata.rawValue {
            blocked.noteChange(of: CacheKey(row: row), of: keys.tenant, exists: value != nil)
        }
    }

    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice] {
        try keys.store.spend(changing: countKeys(in: database))
        let positions = KeyPosition.range(of: database)
        return listing.scan(.init(kind: .scan, positions: positions, count: .max, pattern: pattern))
            .keys
    }

    func countKeys(in database: UInt8) -> Int {
        keys.save()
        return listing.count(at: KeyPosition.range(of: database))
    }

    func scan(_ plan: ScanPlan, in database: UInt8) -> (cursor: UInt64, keys: [ByteSlice]) {
        keys.save()
        guard let positions = KeyPosition.range(from: plan.cursor, in: database) else {
            return (0, [])
        }
        let page = listing.scan(DurableStep.Listing(plan.options, at: positions))
        return (KeyPosition.cursor(at: page.next), page.keys)
    }

    func randomKey(in database: UInt8) -> ByteSlice? {
        keys.save()
        return listing.randomKey(in: database)
    }

    func clear(_ database: UInt8?) {
        keys.save()
        var rest = KeyPosition.range(of: database)
        while !rest.isEmpty, keys.rows.failure == nil {
            rest = listing.clearPage(of: rest)..<rest.upperBound
        }
    }

    func usage() -> HomeUsage {
        keys.save()
        let databases = CacheKey.databases().compactMap(listing.size)
        return HomeUsage(byteCount: databases.isEmpty ? 0 : byteCount, databases: databases)
    }

    private func watch(_ key: CacheKey) -> Int64 {
        // This deletes a key that has expired.
        keys.load(key)
        keys.save()
        mayHaveWatches = true
        watches.endChanged()
        let fresh = Int64(keys.store.policy.random(below: 1 << 62)) ^ keys.rows.base.revision.number
        return watches.watch(key, fresh: fresh, now: keys.now)
    }

    /// Revisions repeat among partitions, so no version may match across a move.
    private var versionOffset: Int64 { Int64(truncatingIfNeeded: layout) << 40 }
}

extension DurableStep.Listing {
    init(_ options: ScanOptions, at positions: Range<UInt64>) {
        self.init(
            kind: .scan,
            positions: positions,
            count: options.count,
            pattern: options.pattern,
            type: ByteSlice(options.type)
        )
    }
}
