internal import MartletController
internal import MartletKeyspace
internal import MartletModel

/// Lends a partition's keys to a scratch store, so that the cache's commands work on them, and saves the changes.
final class DurableKeys {
    private final class Loaded {
        let key: CacheKey
        let row: ByteSlice
        let metadataRow: ByteSlice

        /// Nil if the key was absent.
        var value: StoredValue?
        var metadata: KeyMetadata?

        /// Whether its existence or expiry was another between two commands; `WATCH` must notice even if that is undone.
        var hasDiffered: Bool = false

        /// Nil if the key was absent, and zero if it had no expiry.
        var expiresAt: Int64? { value == nil ? nil : metadata?.expiresAt ?? 0 }

        init(_ key: CacheKey) {
            self.key = key
            (row, metadataRow) = RowTag.rows(of: key)
        }
    }

    /// The first loaded keys are searched without hashing.
    private static let unindexedMax = 8

    let rows: RowSet
    let tenant: TenantID
    let now: Int64
    var audience: Audience?

    /// The `key` rows that transactions have locked.
    var locked: Set<ByteSlice> = []

    /// What `counts` has beyond those of the store.
    var ownCounts = KeyCounts()

    /// The `key` rows that the unit has used, perhaps more than once.
    private(set) var used: [ByteSlice] = []

    private let seed: UInt64
    private var scratch: Store?
    private var loaded: [Loaded] = []
    private var positions: [CacheKey: Int] = [:]

    init(_ rows: RowSet, of tenant: TenantID, now: Int64, seed: UInt64) {
        (self.rows, self.tenant, self.now, self.seed) = (rows, tenant, now, seed)
    }

    /// A round that has only `StringShortcuts` needs none.
    var store: Store {
        if let scratch { return scratch }
        let policy = EvictionPolicy(.lru, seed: seed)
        let store = Store(limitBytes: .max, policy: policy, isPartitioned: false)
        (store.audience, store.rows, scratch) = (audience, rows, store)
        (store.replyBytesMax, store.stringBytesMax) = (rows.replyBytesMax, rows.stringBytesMax)
        return store
    }

    var workBytes: Int { scratch?.workBytes ?? 0 }

    var counts: KeyCounts {
        get { ownCounts.adding(scratch?.counters(of: tenant), times: 1) }
        set { ownCounts = newValue.adding(scratch?.counters(of: tenant), times: -1) }
    }

    func beginUnit() {
        rows.beginUnit()
        if !used.isEmpty { used.removeAll(keepingCapacity: true) }
    }

    func isLocked(_ row: ByteSlice) -> Bool { !locked.isEmpty && locked.contains(row) }

    /// Precedes each use of a key in the store; one that has expired is deleted when it is saved.
    func load(_ key: CacheKey) {
        // Every command on such a key fails.
        guard key.bytes.count <= CacheKey.bytesMax else { return }
        if let position = position(of: key) {
            let expiresAt: Int64? = store.withKey(key, of: tenant, now: now) {
                $0.exists ? $0.expiresAt : nil
            }
            if expiresAt != loaded[position].expiresAt { loaded[position].hasDiffered = true }
            return
        }
        if loaded.count >= Self.unindexedMax { positions[key] = loaded.count }
        let item = Loaded(key)
        use(item.row)
        item.metadata = rows[item.metadataRow].map(metadata)
        // A collection's `key` row tells nothing more.
        if let value = item.metadata.flatMap({ StoredCollection.make($0, in: rows) })
            ?? rows[item.row].map({ StoredString($0, in: rows) })
        {
            store.withKey(key, of: tenant, now: now) {
                $0.set(.empty, container: .stored(value), expiresAt: item.metadata?.expiresAt ?? 0)
            }
            item.value = value
        }
        loaded.append(item)
    }

    /// Turns the changes of the loaded keys into rows, and empties the store.
    func save() {
        guard !loaded.isEmpty else { return }
        for item in loaded {
            let entry = store.withKey(item.key, of: tenant, now: now) { slot in
                defer { slot.remove() }
                return slot.entry
            }
            if let entry { write(entry, over: item) } else { delete(item) }
        }
        // A collection that has lost its key may have been renamed.
        for case let collection as StoredCollection in loaded.lazy.map(\.value)
        where !collection.hasKey && collection.count > 0 {
            rows.set(RowTag.garbage.key(collection.id), to: .empty)
        }
        loaded.removeAll(keepingCapacity: true)
        if !positions.isEmpty { positions = [:] }
    }

    /// Deletes a key that exists and is not loaded, given its `key` row.
    func delete(row: ByteSlice) {
        use(row)
        rows.set(row, to: nil)
        guard let found = rows[RowTag.metadata.key(row.dropping(1))] else { return }
        rows.set(found.key, to: nil)
        let collection = metadata(in: found).collection
        if !collection.isEmpty { rows.set(RowTag.garbage.key(collection), to: .empty) }
    }

    func metadata(in row: Row) -> KeyMetadata {
        if let metadata = KeyMetadata(rows.value(of: row)) { return metadata }
        rows.fail(.error(.invalidRow))
        return KeyMetadata()
    }

    private func position(of key: CacheKey) -> Int? {
        (0..<min(loaded.count, Self.unindexedMax)).first { loaded[$0].key == key } ?? positions[key]
    }

    private func use(_ row: ByteSlice) {
        used.append(row)
        if isLocked(row) { rows.fail(.blocked) }
    }

    private func delete(_ item: Loaded) {
        if item.value != nil || item.hasDiffered { rows.set(item.row, to: nil) }
        if item.metadata != nil { rows.set(item.metadataRow, to: nil) }
    }

    private func write(_ entry: Entry, over item: Loaded) {
        var (collection, isReplaced) = (StoredCollection?.none, true)
        switch entry.container {
        case nil: rows.set(item.row, to: entry.value)
        case .stored(let value):
            collection = value as? StoredCollection
            isReplaced =
                value !== item.value
                || collection?.id ?? .empty != item.metadata?.collection ?? .empty
            if item.hasDiffered, entry.expiresAt == item.expiresAt { isReplaced = true }
            if isReplaced {
                let string = (value as? StoredString)?.bytes ?? .empty
                rows.set(item.row, to: string, needsRoom: value !== item.value)
            }
        case let container?:
            collection = StoredCollection.copy(container, to: rows)
            rows.set(item.row, to: .empty)
        }
        collection?.hasKey = true
        // PERSIST keeps the row, whose revision is part of the key's version.
        let needsRow =
            isReplaced
            ? collection != nil || entry.expiresAt != 0
            : collection?.isChanged == true || entry.expiresAt != item.metadata?.expiresAt ?? 0
        if needsRow {
            let metadata = KeyMetadata(expiresAt: entry.expiresAt, of: collection)
            if item.metadata == nil { rows.countReserve(1, rowBytes: item.metadataRow.count) }
            rows.set(item.metadataRow, to: metadata.encoded)
        } else if isReplaced, item.metadata != nil {
            rows.set(item.metadataRow, to: nil)
        }
    }
}
