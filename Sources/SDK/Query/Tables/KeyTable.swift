internal import MartletModel

/// A keyspace as a table, with a row for each key.
final class KeyTable: VirtualTable {
    enum Column: Int, CaseIterable {
        case keyspace, key, value, version, createRevision, modRevision, lease, keyBytes, valueBytes

        var definition: ColumnDefinition {
            switch self {
            case .keyspace: .init(name: "keyspace", type: "TEXT", isHidden: true)
            case .key: .init(name: "key", type: "TEXT")
            case .value: .init(name: "value", type: "TEXT COLLATE \(TimeCollation.name)")
            case .version: .init(name: "version", type: "INTEGER")
            case .createRevision: .init(name: "create_revision", type: "INTEGER")
            case .modRevision: .init(name: "mod_revision", type: "INTEGER")
            case .lease: .init(name: "lease", type: "INTEGER")
            case .keyBytes: .init(name: "raw_key", type: "BLOB", isHidden: true)
            case .valueBytes: .init(name: "raw_value", type: "BLOB", isHidden: true)
            }
        }
    }

    let columns = Column.allCases.map(\.definition)
    let sortColumns = [Column.key.rawValue]
    let argumentCount: Int
    let isRemote = true

    let session: QuerySession

    /// Creates the function `keyspace('NAME')`, or else the table of the selected keyspace.
    init(isNamed: Bool, _ session: QuerySession) {
        argumentCount = isNamed ? 1 : 0
        self.session = session
    }

    func selectivity(of constraint: Constraint) -> Double? {
        guard constraint.column == Column.key.rawValue else { return nil }
        return constraint.comparison == .equal ? 1e-6 : 0.2
    }

    func makeCursor() -> any TableCursor { KeyCursor(isNamed: argumentCount > 0, session) }
}

/// The keys of one response.
struct KeyPage {
    let entries: [KeyValue]
    let hasMore: Bool
    let byteCount: Int

    init(_ response: RangeResponse) {
        entries = response.kvs
        hasMore = response.more
        byteCount = entries.reduce(0) { $0 + $1.key.count + $1.value.count }
    }
}

/// Reads a range of keys in order, and holds one page at a time.
private final class KeyCursor: TableCursor {
    private struct PageKey: Hashable {
        let keyspace: String?
        let start: ByteSlice
        let end: ByteSlice
        let isKeysOnly: Bool
    }

    private let isNamed: Bool
    private let session: QuerySession
    private let cache: PageCache<PageKey, KeyPage>
    private var keyspace: String?

    /// The request for the next page; nil after the last one.
    private var request: RangeRequest?
    private var entries: ArraySlice<KeyValue> = []

    init(isNamed: Bool, _ session: QuerySession) {
        self.isNamed = isNamed
        self.session = session
        cache = PageCache(session)
    }

    var isAtEnd: Bool { entries.isEmpty }

    func start(_ plan: ScanPlan, values: [SQLValue]) throws {
        keyspace = isNamed ? try plan.argument(of: "keyspace", in: values) : nil
        if let keyspace { try QueryError.validate(keyspace: keyspace) }
        var bounds = KeyBounds()
        for (constraint, value) in zip(plan.constraints, values) where constraint.column != 0 {
            bounds.narrow(constraint.comparison, value)
        }
        // The exact range matters: a user may be allowed to read only one prefix, or one key.
        let isOneKey = bounds.upper == bounds.lower.successor
        let first = RangeRequest(
            key: bounds.lower,
            rangeEnd: isOneKey ? .empty : bounds.upper ?? ByteSlice([0]),
            limit: Int64(Limits.keysPerRequestFirst),
            keysOnly: ![KeyTable.Column.value, .valueBytes].contains {
                plan.uses(column: $0.rawValue)
            }
        )
        (request, entries) = (bounds.isEmpty ? nil : first, [])
        cache.startScan()
        try advance()
    }

    func advance() throws {
        entries = entries.dropFirst()
        guard entries.isEmpty, var next = request.take() else { return }
        let key = PageKey(
            keyspace: keyspace,
            start: next.key,
            end: next.rangeEnd,
            isKeysOnly: next.keysOnly
        )
        let page = try cache.page(key) {
            let page = try session.range(next, inKeyspace: keyspace)
            let overhead = page.entries.count * MemoryLayout<KeyValue>.stride
            return (page, page.byteCount + overhead + key.start.count + key.end.count)
        }
        try cache.setCurrent(byteCount: page.byteCount)
        entries = page.entries[...]
        guard page.hasMore, let last = entries.last else { return }
        let fitting = Limits.fetchBytesMax / max(1, page.byteCount / entries.count)
        let most = next.keysOnly ? nil : session.query.limits?.keysPerRequestMax
        next.key = last.key.successor
        next.limit = Int64(
            max(1, min(entries.count * 2, fitting, most ?? Limits.keysPerRequestMax))
        )
        request = next
    }

    func value(ofColumn index: Int) throws -> SQLValue {
        guard let entry = entries.first, let column = KeyTable.Column(rawValue: index) else {
            return .null
        }
        switch column {
        case .keyspace: return .text(ByteSlice(keyspace ?? ""))
        case .key: return .text(entry.key)
        case .value:
            session.lastValueOrigin = .key(entry.key)
            return .text(entry.value)
        case .version: return .integer(entry.version)
        case .createRevision: return .integer(entry.createRevision)
        case .modRevision: return .integer(entry.modRevision)
        case .lease: return entry.lease == 0 ? .null : .integer(entry.lease)
        case .keyBytes: return .blob(entry.key)
        case .valueBytes: return .blob(entry.value)
        }
    }
}
