internal import MartletModel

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
            space.tally.counters.expired += 1
            remove()
        }
    }

    var exists: Bool { position != nil }

    /// A copy, which must be gone before the key is changed in place.
    var entry: Entry? { position.map { table.entries[$0] } }

    var expiresAt: Int64 { position.map { table.entries[$0].expiresAt } ?? 0 }

    var type: ValueType? { position.map { table.entries[$0].type } }

    /// Counts a hit or a miss, and marks the key as used.
    func noteRead() {
        store.noteLookup(isHit: exists, in: space)
        noteUse()
    }

    func noteUse() { if let position { table.touch(at: position, by: &store.policy, now: now) } }

    /// The key's string, or nil if it is absent.
    func string() throws(CommandError) -> ByteSlice? {
        guard let position else { return nil }
        switch table.entries[position].container {
        case nil: return table.entries[position].value
        case .stored(let value as StoredString): return value.bytes
        default: throw .wrongType
        }
    }

    /// Nil if the key is absent; the container may be changed only within `change`.
    func container(of type: ValueType) throws(CommandError) -> Container? {
        guard let position else { return nil }
        guard let container = table.entries[position].container, container.type == type else {
            throw .wrongType
        }
        return container
    }

    /// The key's fields or members; nil if it is absent.
    func elements(of type: ValueType) throws(CommandError) -> (any ElementTable)? {
        try container(of: type)?.elements(at: now)
    }

    /// The key's container, or an empty one for `change` if it is absent.
    func containerOrEmpty(of type: ValueType) throws(CommandError) -> Container {
        try container(of: type) ?? Container(type)
    }

    /// Throws unless a string of this size may be stored.
    func requireRoom(forString count: Int) throws(CommandError) {
        guard count <= store.stringBytesMax else { throw .stringTooLarge(store.stringBytesMax) }
        try requireRoom(count)
    }

    func hasRoom(_ count: Int) -> Bool { key.bytes.count + count <= store.entryBytesMax }

    func requireRoom(_ count: Int) throws(CommandError) {
        guard hasRoom(count) else {
            space.tally.counters.oversized += 1
            throw .entryTooLarge(limit: store.entryBytesMax)
        }
    }

    /// Replaces whatever the key holds by a string, or by a container and an empty `value`.
    mutating func set(_ value: ByteSlice, container: Container? = nil, expiresAt: Int64) {
        if container != nil { space.wakeClients(of: key, exists: true) }
        guard let existing = position else {
            var entry = Entry(key, value: value)
            (entry.container, entry.expiresAt) = (container, expiresAt)
            position = table.insert(entry)
            return noteWrite()
        }
        if let former = table.entries[existing].container {
            space.wakeClients(of: key, exists: false)
            store.discard(former)
        }
        update {
            $0.setValue(value)
            ($0.container, $0.expiresAt) = (container, expiresAt)
        }
    }

    /// Changes the key, which is created as an empty string if it is absent.
    mutating func update<Result>(_ body: (inout Entry) -> Result) -> Result {
        let position = position ?? table.insert(Entry(key, value: .empty))
        self.position = position
        noteWrite()
        return table.update(at: position, body)
    }

    /// Changes the key's container, or a new one for an absent key, and removes the key if it ends up empty.
    mutating func change(_ container: Container, _ body: () -> Void) {
        update { entry in
            entry.container = container
            body()
        }
        container.count == 0 ? remove() : space.wakeClients(of: key, exists: true)
    }

    /// Changes the container of a key that has one.
    mutating func change(_ body: () -> Void) {
        guard let container = position.flatMap({ table.entries[$0].container }) else {
            preconditionFailure("the key has no container")
        }
        change(container, body)
    }

    /// Changes the fields or members of the key's container, or of a new one for an absent key.
    ///
    /// The table is an `ExpiringFields` if the hash has expiries or is to get some.
    mutating func changeElements(
        of container: Container,
        addingExpiries: Bool = false,
        _ body: (any ElementTable) -> Void
    ) {
        var container = container
        if addingExpiries, case .hash(let table) = container {
            container = .expiringHash(table, MemoryRows())
        }
        guard let table = container.table else { preconditionFailure("the value has no names") }
        let rows = addingExpiries || container.hasFieldExpiries ? container.rows : nil
        let fields = rows.map { ExpiringFields(table, expiries: $0, now: now) }
        change(container) {
            body(fields ?? table)
            fields?.summarize()
        }
    }

    /// Removes up to `limit` expired fields or rows that a stream has dropped, and returns their number.
    @discardableResult
    mutating func reclaim(limit: Int) -> Int {
        guard let position, table.entries[position].isDue(at: now) else { return 0 }
        if type == .hash { space.noteChange(of: key) }
        return table.update(at: position) { [now] in
            $0.container?.reclaim(at: now, limit: limit) ?? 0
        }
    }

    /// Sets the expiry of a key that exists; a time that has passed removes the key.
    mutating func expire(at time: Int64) {
        if time <= now { remove() } else { update { $0.expiresAt = time } }
    }

    mutating func remove() { store.discard(take()) }

    /// Removes the key, and leaves its container intact.
    mutating func take() -> Container? {
        position.take().flatMap { space.remove(at: $0, from: table) }
    }

    private func noteWrite() {
        noteUse()
        space.noteChange(of: key)
    }
}
