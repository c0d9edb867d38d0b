internal import MartletBytes

/// One key while a command works on it, whether it is present or not.
struct KeySlot {
    let key: CacheKey
    let space: TenantSpace
    let store: Store
    let now: Int64
    private let table: EntryTable
    private var position: Int?

    /// Looks the key up, and removes it if it has expired.
    init(_ key: CacheKey, in table: EntryTable, of space: TenantSpace, store: Store, now: Int64) {
        self.key = key
        self.table = table
        self.space = space
        self.store = store
        self.now = now
        position = table.position(of: key)
        if let position, table.entries[position].isExpired(at: now) {
            store.counters.expired += 1
            remove()
        }
    }

    var exists: Bool { position != nil }

    /// A copy, which must be gone before the key is changed in place.
    var entry: Entry? { position.map { table.entries[$0] } }

    var expiresAt: Int64 { position.map { table.entries[$0].expiresAt } ?? 0 }

    var isHash: Bool { position.map { table.entries[$0].fields != nil } ?? false }

    /// Counts a hit or a miss, and marks the key as used.
    func noteRead() {
        guard let position else { return store.counters.misses += 1 }
        store.counters.hits += 1
        table.touch(at: position, by: &store.policy, now: now)
    }

    /// The key's string, or nil if it is absent.
    func string() throws(CommandError) -> ByteSlice? {
        guard let position else { return nil }
        guard table.entries[position].fields == nil else { throw .wrongType }
        return table.entries[position].value
    }

    /// The key's fields, for reading; nil if it is absent.
    func fields() throws(CommandError) -> EntryTable? {
        guard let position else { return nil }
        guard let fields = table.entries[position].fields else { throw .wrongType }
        return fields
    }

    /// Throws unless a string of this size may be stored.
    func requireRoom(forString count: Int) throws(CommandError) {
        guard count <= Store.valueBytesMax else { throw .stringTooLarge }
        try requireRoom(count)
    }

    func requireRoom(_ count: Int) throws(CommandError) {
        guard key.bytes.count + count <= store.entryBytesMax else {
            store.counters.oversized += 1
            throw .entryTooLarge(limit: store.entryBytesMax)
        }
    }

    /// Replaces whatever the key holds by a string.
    mutating func set(_ value: ByteSlice, expiresAt: Int64) {
        guard position != nil else {
            var entry = Entry(key, value: value)
            entry.expiresAt = expiresAt
            position = table.insert(entry)
            return noteWrite()
        }
        update {
            $0.setValue(value)
            $0.fields = nil
            $0.expiresAt = expiresAt
        }
    }

    /// Changes the key, which is created as an empty string if it is absent.
    mutating func update<Result>(_ body: (inout Entry) -> Result) -> Result {
        let position = position ?? table.insert(Entry(key, value: .empty))
        self.position = position
        noteWrite()
        return table.update(at: position, body)
    }

    /// Changes a hash, which is created if it is absent and removed if it ends up empty.
    mutating func updateFields<Result>(_ body: (EntryTable) -> Result) -> Result {
        let (result, count) = update { entry in
            let fields = entry.fields ?? EntryTable()
            entry.fields = fields
            return (body(fields), fields.count)
        }
        if count == 0 { remove() }
        return result
    }

    /// Sets the expiry of a key that exists; a time that has passed removes the key.
    mutating func expire(at time: Int64) {
        if time <= now { remove() } else { update { $0.expiresAt = time } }
    }

    mutating func remove() {
        guard let position = position.take() else { return }
        table.remove(at: position)
        space.noteChange(of: key.hash)
    }

    private func noteWrite() {
        if let position { table.touch(at: position, by: &store.policy, now: now) }
        space.noteChange(of: key.hash)
    }
}
