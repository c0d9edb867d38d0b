public import MartletController
internal import MartletKeyspace
internal import MartletModel

/// The keys on their way into memory, which no command sees until they are installed.
public final class StagedKeys {
    private let store = Store.scratch()
    private var names: [CacheKey] = []

    /// The rows of the collections whose last pieces have yet to come.
    private var partial: [CacheKey: RowSet] = [:]

    public init() {}

    public var byteCount: Int { names.isEmpty ? 0 : store.usedBytes }

    /// Takes the pieces of whole keys, in their order.
    public func add(_ piece: KeyPiece) throws(CommandError) {
        let former = partial.removeValue(forKey: piece.key)
        guard piece.isCollection else {
            set(piece.key, piece.string)
            return adoptRegistration(of: piece)
        }
        guard let rows = piece.isFirst ? RowSet.scratch() : former else { throw .invalidRow }
        let metadata = MovingRows(rows).write(piece)
        guard piece.isLast else { return partial[piece.key.compacted] = rows }
        guard let metadata, let value = StoredCollection.make(metadata, in: rows) else {
            throw .invalidRow
        }
        let exported = try Store.scratch().withMovingKey(piece.key) { slot throws(CommandError) in
            slot.set(.empty, container: .stored(value), expiresAt: metadata.expiresAt)
            return try slot.exported(isBounded: false)
        }
        guard rows.failure == nil else { throw .invalidRow }
        set(piece.key, Store.Value(.empty))
        try store.withMovingKey(piece.key) { slot throws(CommandError) in
            try slot.restore(exported ?? .empty)
        }
        adoptRegistration(of: piece)
    }

    /// Moves up to `limit` keys into a node's store, and returns whether more remain.
    public func install(in target: Store, of tenant: TenantID, now: Int64, limit: Int) -> Bool {
        for key in names.suffix(limit) {
            let (entry, registration) = store.withKey(key, of: .default, now: now) { slot in
                defer { _ = slot.take() }
                return (slot.entry, slot.registration.take())
            }
            guard entry != nil || registration != nil else { continue }
            target.withKey(key, of: tenant, now: now) { slot in
                if let entry {
                    slot.set(entry.value, container: entry.container, expiresAt: entry.expiresAt)
                }
                slot.registration = registration
            }
        }
        names.removeLast(min(limit, names.count))
        return !names.isEmpty
    }

    private func adoptRegistration(of piece: KeyPiece) {
        store.withKey(piece.key, of: .default, now: 0) { slot in
            let isListed = slot.exists || slot.registration != nil
            if !isListed, piece.registration != nil { names.append(piece.key.compacted) }
            slot.registration = piece.registration
        }
    }

    private func set(_ key: CacheKey, _ string: Store.Value?) {
        let existed = store.put(string, at: key, of: .default, now: 0)
        if !existed, string != nil { names.append(key.compacted) }
    }
}

/// A volatile key as of one moment, which is cheaper to take under the store's lock than its rows.
public struct ExportedKey: Sendable {
    public let key: CacheKey
    private var elementCount = 0
    private var string: Store.Value?
    private var registration: WatchTable.Registration?
    private var collection: Result<ByteSlice?, CommandError> = .success(nil)

    public init(_ key: CacheKey, of tenant: TenantID, in store: Store, now: Int64) {
        self.key = key
        store.withKey(key, of: tenant, now: now) { slot in
            registration = slot.registration
            guard let entry = slot.entry else { return }
            elementCount = entry.container?.count ?? 0
            if entry.container == nil {
                string = Store.Value(entry.value, expiresAt: entry.expiresAt)
            } else {
                collection = Result { () throws(CommandError) in try slot.exported(isBounded: false)
                }
            }
        }
    }

    public var byteCount: Int {
        (1 + elementCount) * KeyPiece.rowBytes
            + (string?.bytes.count ?? (try? collection.get())?.count ?? 0)
    }

    public func pieces() throws(CommandError) -> [KeyPiece] {
        var (piece, pieces) = (KeyPiece(key, string), [KeyPiece]())
        piece.registration = registration
        guard let bytes = try collection.get() else { return [piece] }
        let entry = try Store.scratch().withMovingKey(key) { slot throws(CommandError) in
            try slot.restore(bytes)
            return slot.entry
        }
        let rows = RowSet.scratch()
        guard let entry, let copy = entry.container.flatMap({ StoredCollection.copy($0, to: rows) })
        else { throw .invalidRow }
        piece.value = .empty
        piece.metadata = KeyMetadata(expiresAt: entry.expiresAt, of: copy)
        var rest: ArraySlice<KeyPiece.Element> =
            rows.changes.map { ($0.key.dropping(1 + copy.id.count), $0.value) }[...]
        repeat {
            piece.elements = rest.removeFirst(bytes: KeyPiece.stepBytes) {
                KeyPiece.rowBytes + $0.name.count + ($0.value?.count ?? 0)
            }
            (piece.isFirst, piece.isLast) = (pieces.isEmpty, rest.isEmpty)
            pieces.append(piece)
        } while !rest.isEmpty
        return pieces
    }
}

extension Store {
    fileprivate static func scratch() -> Store {
        Store(limitBytes: .max, policy: EvictionPolicy(.lru, seed: 0), isPartitioned: false)
    }

    /// At time zero, so that nothing expires on the way.
    fileprivate func withMovingKey<Value>(
        _ key: CacheKey,
        _ body: (inout KeySlot) throws(CommandError) -> Value
    ) throws(CommandError) -> Value {
        try withKey(key, of: .default, now: 0) { slot in
            Result { () throws(CommandError) in try body(&slot) }
        }.get()
    }
}

extension RowSet {
    fileprivate static func scratch() -> RowSet {
        let rows = RowSet(Keyspace().rowTable, expectedChanges: 0, mayTakeLong: true)
        rows.isUnbounded = true
        return rows
    }
}
