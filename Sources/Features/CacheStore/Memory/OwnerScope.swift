internal import MartletController
internal import MartletFormats
internal import MartletModel

/// A tenant's memory partition, as one unit uses it: volatile keys, and what is at hand of the backed ones.
///
/// If the unit needs more from a keyspace, the scope notes that in `needs`, and the unit must be undone.
final class OwnerScope: KeyScope {
    /// Where the values of backed keys come from.
    enum Source {
        case none
        case copies

        /// The keys are in the store, and look like volatile ones.
        case round(BackedData, loaded: Set<CacheKey>)
    }

    private static let undoBytesMax = 64 << 20
    private static let missingKeysMax = 8_192
    private static let interrupted = CommandError("ERR the unit is waiting for its keyspace")

    private(set) var needs = BackedNeeds()
    private(set) var refusal: CommandError?

    /// Nil until an undoable unit writes.
    private(set) var savepoint: Savepoint?

    /// The keyspaces whose keys the unit has used.
    private(set) var keyspaces: [String] = []

    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let ranges: [BackedRange]
    private let source: Source
    private var isUndoable = false
    private var hasCleared = false
    private var isBlind = false
    private var formerBytes = 0
    private var missing: Set<CacheKey> = []

    init(in store: Store, of tenant: TenantID, now: Int64, ranges: [BackedRange], source: Source) {
        (self.store, self.tenant, self.now) = (store, tenant, now)
        (self.ranges, self.source) = (ranges, source)
    }

    /// Precedes each unit; one that is not undoable may have only one operation that can lack something.
    func begin(_ unit: ArraySlice<Operation>, isUndoable: Bool) {
        (self.isUndoable, hasCleared, savepoint, refusal) = (isUndoable, false, nil, nil)
        formerBytes = store.usedBytes
        guard !ranges.isEmpty else { return }
        (needs, keyspaces, missing) = (BackedNeeds(), [], [])
        isBlind = unit.allSatisfy(\.isBlindWrite)
    }

    private var canRollBack: Bool { !hasCleared && savepoint?.canRollBack != false }

    /// Undoes the unit's writes, or returns false and changes nothing.
    func rollBack() -> Bool {
        guard canRollBack else { return false }
        savepoint.take()?.rollBack()
        return true
    }

    func load(_ key: CacheKey, for access: Command.Access) throws(CommandError) {
        let isWrite = access.contains(.write)
        if let range = ranges.range(of: key) {
            if !keyspaces.contains(range.keyspace) { keyspaces.append(range.keyspace) }
            if !isAtHand(key, isWrite: isWrite) { try miss(key) }
        } else if isWrite, !needs.isEmpty {
            throw Self.interrupted
        }
        guard isWrite, isUndoable, !hasCleared, key.bytes.count <= CacheKey.bytesMax else { return }
        guard store.usedBytes - formerBytes <= store.limitBytes else {
            refusal = .memoryFull
            throw .memoryFull
        }
        if savepoint == nil {
            let undoBytesMax = min(store.limitBytes, Self.undoBytesMax)
            savepoint = Savepoint(in: store, of: tenant, now: now, undoBytesMax: undoBytesMax)
        }
        savepoint?.save(key)
    }

    func version(of key: CacheKey) -> Int64 {
        guard key.bytes.count <= CacheKey.bytesMax, knowsVersion(of: key) else { return 0 }
        let hasRoom = ranges.range(of: key) == nil || data?.hasRoomForWatches == true
        guard hasRoom, let version = store.watch(key, of: tenant, now: now) else {
            refusal = CommandError("OOM too many keys are being watched: try again later")
            return 0
        }
        return version
    }

    func isUnchanged(_ key: CacheKey, since version: Int64) -> Bool {
        guard key.bytes.count <= CacheKey.bytesMax else { return true }
        return knowsVersion(of: key)
            && store.withKey(key, of: tenant, now: now) {
                $0.space.watches[key]?.version == version
            }
    }

    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice] {
        let stored = try list(.all(pattern: pattern.compacted), matching: pattern, in: database)
        return store.keys(matching: pattern, in: database, of: tenant, now: now)
            + stored.names.filter { !isLoaded(CacheKey($0)) }
    }

    func countKeys(in database: UInt8) throws(CommandError) -> Int {
        try storedCount(in: database, isRequired: true) + store.countKeys(in: database, of: tenant)
    }

    func scan(
        _ plan: ScanPlan,
        in database: UInt8
    ) throws(CommandError) -> (cursor: UInt64, keys: [ByteSlice]) {
        var keys: [ByteSlice] = []
        if plan.backedCursor == nil {
            let page = store.scan(plan, in: database, of: tenant, now: now)
            keys =
                data == nil
                ? page.keys : page.keys.filter { !isLoaded(CacheKey($0, database: database)) }
            guard page.cursor == 0 else { return (page.cursor, keys) }
        }
        let (options, cursor) = (plan.options, plan.backedCursor ?? 0)
        guard ["any", "string"].contains(options.type), database == 0 else { return (0, keys) }
        let (pattern, glob) = (options.pattern.compacted, Glob(options.pattern))
        let page = try list(
            .page(pattern: pattern, cursor: cursor, count: options.count),
            matching: pattern,
            in: database
        )
        // The unit may have changed the loaded keys, so the first page has all of them.
        keys += page.names.filter { !isLoaded(CacheKey($0)) }
        for key in data?.keys ?? []
        where (cursor == 0 || page.names.contains(key.bytes)) && glob.matches(key.bytes)
            && store.contains(key, of: tenant, now: now)
        {
            keys.append(key.bytes)
        }
        return (page.cursor == 0 ? 0 : page.cursor | ScanPlan.backedFlag, keys)
    }

    func randomKey(in database: UInt8) throws(CommandError) -> ByteSlice? {
        if let key = store.randomKey(in: database, of: tenant, now: now) { return key }
        let names = try list(
            .page(pattern: "*", cursor: 0, count: 1_024),
            matching: "*",
            in: database
        )
        .names.filter { !isLoaded(CacheKey($0)) }
        return names.isEmpty ? nil : names[store.policy.random(below: names.count)]
    }

    func clear(_ database: UInt8?) throws(CommandError) {
        if database ?? 0 == 0, ranges.contains(where: \.clears), data?.isCleared != true {
            needs.clears = true
        }
        guard needs.isEmpty else { throw Self.interrupted }
        (hasCleared, savepoint) = (true, nil)
        store.clear(database, of: tenant)
    }

    func usage() -> HomeUsage {
        let stored = (try? storedCount(in: 0, isRequired: false)) ?? 0
        let (keys, bytes) = store.usage(of: tenant)
        var databases = store.databases(of: tenant, now: now)
        if stored > 0 {
            if databases.first?.database != 0 { databases.insert(DatabaseSize(database: 0), at: 0) }
            databases[0].keys += stored
        }
        return HomeUsage(byteCount: keys == 0 ? 0 : bytes, databases: databases)
    }

    private var data: BackedData? { if case .round(let data, _) = source { data } else { nil } }

    private func isLoaded(_ key: CacheKey) -> Bool {
        if case .round(_, let loaded) = source { loaded.contains(key) } else { false }
    }

    private func isAtHand(_ key: CacheKey, isWrite: Bool) -> Bool {
        switch source {
        case .none: false
        case .copies: !isWrite && store.contains(key, of: tenant, now: now)
        case .round(let data, let loaded):
            loaded.contains(key) && (isBlind || !data.unread.contains(key))
        }
    }

    /// In a round the unit goes on with a guess, so that a script's loop reveals all its keys at once.
    private func miss(_ key: CacheKey) throws(CommandError) {
        try requireUndo()
        if missing.insert(key).inserted { needs.keys.append(key.compacted) }
        guard data != nil, missing.count < Self.missingKeysMax else { throw Self.interrupted }
    }

    private func knowsVersion(of key: CacheKey) -> Bool {
        guard ranges.range(of: key) != nil else { return true }
        try? load(key, for: .read)
        if data == nil { try? miss(key) }
        return needs.isEmpty
    }

    /// The backed keys that are not loaded.
    private func storedCount(in database: UInt8, isRequired: Bool) throws(CommandError) -> Int {
        guard database == 0 else { return 0 }
        return try list(.count(isRequired: isRequired), matching: "*", in: database).count
            - (data?.values.count ?? 0)
    }

    private func list(
        _ listing: BackedNeeds.Listing,
        matching pattern: ByteSlice,
        in database: UInt8
    ) throws(CommandError) -> BackedData.Listed {
        guard database == 0, ranges.contains(where: { $0.keys(matching: pattern) != nil }) else {
            return BackedData.Listed()
        }
        if let listed = data?.listings[listing] { return listed }
        try requireUndo()
        if !needs.listings.contains(listing) { needs.listings.append(listing) }
        throw Self.interrupted
    }

    private func requireUndo() throws(CommandError) {
        guard !canRollBack else { return }
        throw CommandError(
            "ERR after this many changes, a script can use only the backed keys in KEYS: declare them all"
        )
    }
}

extension Operation {
    /// Whether the effect and the reply do not depend on what the keys hold.
    public var isBlindWrite: Bool { command == .mset || command.isBlindWrite(request) }
}
