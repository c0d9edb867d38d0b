internal import MartletKeyspace
internal import MartletModel

/// The value of a durable key while a unit works on it; it reads only the rows that commands ask for.
class StoredValue {
    /// Less than any element takes in a reply or a copy.
    private static let elementBytes = 32

    let type: ValueType
    let rows: RowSet

    /// The number of elements, or of a stream's rows with its header.
    fileprivate(set) var count: Int
    fileprivate(set) var summary = RowSummary()

    fileprivate init(_ type: ValueType, count: Int, in rows: RowSet) {
        self.type = type
        self.count = count
        self.rows = rows
    }

    var byteCount: Int { count * Self.elementBytes }
}

final class StoredString: StoredValue {
    private let row: Row

    init(_ row: Row, in rows: RowSet) {
        self.row = row
        super.init(.string, count: 0, in: rows)
    }

    lazy var bytes: ByteSlice = rows.value(of: row)
}

/// Elements in rows under an ID instead of a key, so that renaming or deleting them takes constant time.
class StoredCollection: StoredValue {
    /// The rows of a collection that are in the same order.
    enum Section: UInt8 {
        case byName, byRank

        /// See `StoredRows`.
        case ordered
    }

    private(set) var id: ByteSlice
    fileprivate(set) var isChanged = false

    /// Set when the collection is saved under a key.
    var hasKey = false

    init(_ metadata: KeyMetadata, in rows: RowSet) {
        id = metadata.collection
        super.init(metadata.type, count: metadata.count, in: rows)
        summary = metadata.summary
    }

    /// Nil for a string.
    static func make(_ metadata: KeyMetadata, in rows: RowSet) -> StoredCollection? {
        switch metadata.type {
        case .string: nil
        case .hash, .set: StoredTable(metadata, in: rows)
        case .zset: StoredSortedSet(metadata, in: rows)
        case .list: StoredList(metadata, in: rows)
        case .stream: StoredCollection(metadata, in: rows)
        }
    }

    /// Stores a collection that a command has made in memory.
    static func copy(_ container: Container, to rows: RowSet) -> StoredCollection? {
        var metadata = KeyMetadata()
        (metadata.type, metadata.collection) = (container.type, rows.makeCollectionID())
        let copy = make(metadata, in: rows)
        switch copy {
        case let set as StoredSortedSet:
            for member in container.table?.elements ?? [] {
                set.set(member.key, score: member.score)
            }
        case let table as StoredTable:
            for element in container.table?.elements ?? [] {
                table.set(element.key, to: element.value)
            }
        case let list as StoredList:
            for value in container.list?[0..<container.count] ?? [] {
                list.insert(value, at: list.count)
            }
        default: break
        }
        if let source = container.rows, let target = copy.map(StoredRows.init) {
            for (key, value) in source.rows(at: source.allRanks) { target[key] = value }
            target.summary = source.summary
        }
        return copy
    }

    /// The keys of all rows of a collection; no ID is the beginning of another.
    static func keys(of id: ByteSlice) -> Range<ByteSlice> {
        let start = RowTag.element.key(id)
        return start..<ByteSlice(start.array + [0xff])
    }

    /// The bytes that the keys of a section have in common.
    var sectionBytes: Int { id.count + 2 }

    func key(in section: Section, _ rest: (inout ByteWriter) -> Void = { _ in }) -> ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.byte(RowTag.element.rawValue)
        writer.slice(id)
        writer.byte(section.rawValue)
        rest(&writer)
        return writer.slice
    }

    func rows(at positions: Range<Int>, in section: Section) -> [Row] {
        let start = key(in: section)
        let first = rows.rank(of: start)
        let found = rows.rows(at: first + positions.lowerBound..<first + positions.upperBound)
        guard found.count == positions.count, found.last?.key.hasPrefix(start) != false else {
            rows.fail(.error(.invalidRow))
            return []
        }
        return found
    }

    /// Changes a row, and with it the number of elements.
    func set(
        row key: ByteSlice,
        to value: ByteSlice?,
        adding change: Int = 0,
        needsRoom: Bool = true
    ) {
        rows.set(key, to: value, needsRoom: needsRoom)
        (count, isChanged) = (max(0, count + change), true)
    }

    /// Continues under a new ID with copies of some rows, and leaves the former rows to the sweep.
    func keepOnly(_ kept: [Row], count: Int) {
        let formerBytes = 1 + id.count
        rows.set(RowTag.garbage.key(id), to: .empty)
        (id, self.count, isChanged) = (rows.makeCollectionID(), count, true)
        for row in kept {
            let key = RowTag.element.key(ByteSlice(id.array + row.key.dropping(formerBytes).array))
            rows.set(key, to: rows.value(of: row), needsRoom: false)
        }
    }
}

/// The section of a collection that holds a stream, or the expiries of a hash's fields.
struct StoredRows: OrderedRows {
    private let collection: StoredCollection
    private var rows: RowSet { collection.rows }

    init(_ collection: StoredCollection) { self.collection = collection }

    var summary: RowSummary {
        get { collection.summary }
        nonmutating set {
            if collection.summary.header.isEmpty, !newValue.header.isEmpty { collection.count += 1 }
            (collection.summary, collection.isChanged) = (newValue, true)
        }
    }

    subscript(key: ByteSlice) -> ByteSlice? {
        get { rows[row(key)].map(rows.value) }
        nonmutating set {
            let row = row(key)
            let change = (newValue == nil ? 0 : 1) - (rows[row] == nil ? 0 : 1)
            rows.countReserve(change, rowBytes: row.count + (newValue?.count ?? 0))
            guard collection.type == .stream else {
                return collection.set(row: row, to: newValue, needsRoom: false)
            }
            let needsRoom = newValue.map {
                StreamValue.needsRoom(for: (key, $0), isNew: change > 0, in: collection)
            }
            collection.set(row: row, to: newValue, adding: change, needsRoom: needsRoom == true)
        }
    }

    func contains(_ key: ByteSlice) -> Bool { rows[row(key)] != nil }

    func rank(of key: ByteSlice) -> Int { rows.rank(of: row(key)) }

    func keys(at ranks: Range<Int>) -> [ByteSlice] {
        rows.rows(at: ranks).map { $0.key.dropping(collection.sectionBytes) }
    }

    func rows(at ranks: Range<Int>, bytesMax: Int) -> [OrderedRows.Row] {
        rows.rows(at: ranks).prefix(exceeding: bytesMax, size: \.valueByteCount)
            .map { ($0.key.dropping(collection.sectionBytes), rows.value(of: $0)) }
    }

    private func row(_ key: ByteSlice) -> ByteSlice {
        collection.key(in: .ordered) { $0.slice(key) }
    }
}
