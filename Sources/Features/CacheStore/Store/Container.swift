/// The types of value; the raw values are part of the peer protocol, and the names are those of `TYPE`.
enum ValueType: UInt8, CaseIterable {
    case string, hash, set, zset, list

    private static let names = allCases.map { "\($0)" }

    var name: String { Self.names[Int(rawValue)] }
}

/// A value other than a string; one that belongs to a key is never empty.
enum Container {
    case hash(EntryTable)
    case set(EntryTable)
    case zset(SortedSet)
    case list(ValueList)

    /// About what an element costs beside its contents.
    static let elementOverheadBytes = 128

    var type: ValueType {
        switch self {
        case .hash: .hash
        case .set: .set
        case .zset: .zset
        case .list: .list
        }
    }

    var count: Int {
        switch self {
        case .hash(let table), .set(let table): table.count
        case .zset(let set): set.count
        case .list(let list): list.count
        }
    }

    var byteCount: Int {
        switch self {
        case .hash(let table), .set(let table): table.byteCount
        case .zset(let set): set.byteCount
        case .list(let list): list.byteCount
        }
    }

    /// The fields or members by name; nil for a list.
    var table: EntryTable? {
        switch self {
        case .hash(let table), .set(let table): table
        case .zset(let set): set.table
        case .list: nil
        }
    }

    /// Set while a script's changes may have to be undone.
    var undoLog: UndoLog? {
        get {
            switch self {
            case .hash(let table), .set(let table): table.undoLog
            case .zset(let set): set.undoLog
            case .list(let list): list.undoLog
            }
        }
        nonmutating set {
            switch self {
            case .hash(let table), .set(let table): table.undoLog = newValue
            case .zset(let set): set.undoLog = newValue
            case .list(let list): list.undoLog = newValue
            }
        }
    }

    /// Frees up to `limit` elements of a value that will not be used again, and passes on nested values.
    func dismantle(_ limit: Int, nested: (Container) -> Void) {
        switch self {
        case .hash(let table), .set(let table): table.dismantle(limit, nested: nested)
        case .zset(let set): set.dismantle(limit)
        case .list(let list): list.remove(max(0, list.count - limit)..<list.count)
        }
    }
}
