internal import MartletKeyspace
internal import MartletModel

/// Names what each round has changed of a source's moving keys, in a `moveLog` row under its revision.
///
/// The last catch-up therefore takes time by the recent writes, whatever the size of a partition or a key.
struct MoveLog {
    private static let rowsPerStep = 2_048

    /// With a round's other writes, this still fits an entry of the Raft log.
    private static let entryBytesMax = 16 << 20

    let rows: RowSet
    let keys: KeyFilter

    func append() {
        let requests = unlogged()
        guard !requests.isEmpty else { return }
        var writer = ByteWriter()
        writer.list(requests) { $0.request($1) }
        // An empty entry makes the move begin again.
        let entry = writer.count <= Self.entryBytesMax ? writer.slice : .empty
        rows.setUnchecked(Self.row(at: UInt64(rows.base.revision.next.number)), to: entry)
    }

    /// Deletes some entries, and returns whether none up to this revision remains.
    @discardableResult
    func trim(through revision: UInt64) -> Bool {
        let ranks = rows.ranks(of: Self.row(at: 0)..<Self.row(after: revision))
        for row in rows.rows(at: ranks.prefix(Self.rowsPerStep)) {
            rows.setUnchecked(row.key, to: nil)
        }
        return ranks.count <= Self.rowsPerStep
    }

    func take(after revision: UInt64, hasPrepared: Bool) -> MoveReply {
        var reply = MoveReply()
        (reply.number, reply.isBusy) = (revision, hasPrepared || !unlogged().isEmpty)
        trim(through: revision)
        let ranks = rows.ranks(of: Self.row(after: revision)..<Self.row(after: .max))
        var entries = rows.rows(at: ranks.prefix(Self.rowsPerStep))[...]
        let taken = entries.removeFirst(bytes: KeyPiece.stepBytes, \.valueByteCount)
        var merged = RequestSet()
        for row in taken {
            var reader = ByteReader(rows.value(of: row))
            let requests = try? reader.list { try $0.request() }
            if requests == nil { rows.fail(.error(.staleMove)) }
            for request in requests ?? [] { merged.add(request.key, request.elements) }
            reply.number = row.key.bigEndian(at: 1)
        }
        (reply.requests, reply.isComplete) = (merged.requests, taken.count == ranks.count)
        return reply
    }

    /// A `key` row changes only with the whole key, and any change of elements also writes the `metadata` row.
    private func unlogged() -> [KeyRequest] {
        var (merged, owners) = (RequestSet(), [ByteSlice: CacheKey]())
        let (changes, tags) = (rows.changes, [RowTag.key, .metadata, .watch].map(\.rawValue))
        for (row, value) in changes
        where tags.contains(row[0]) && keys.contains(row: row) {
            let (key, isWhole) = (CacheKey(row: row), row[0] == RowTag.key.rawValue)
            merged.add(key, isWhole ? nil : [])
            if row[0] == RowTag.metadata.rawValue,
                let id = value.flatMap({ KeyMetadata($0) })?.collection, !id.isEmpty
            {
                owners[RowTag.element.key(id)] = key
            }
        }
        let lengths = Set(owners.keys.map(\.count)).sorted()
        for (row, _) in changes where row[0] == RowTag.element.rawValue {
            for length in lengths where length <= row.count {
                if let key = owners[row[0..<length]] { merged.add(key, [row.dropping(length)]) }
            }
        }
        return merged.requests
    }

    private static func row(at revision: UInt64) -> ByteSlice {
        var writer = ByteWriter()
        writer.byte(0x64)
        writer.bigEndian(revision)
        return writer.slice
    }

    private static func row(after revision: UInt64) -> ByteSlice {
        ByteSlice(row(at: revision).array + [0])
    }
}

/// One request for each key, in the order of their first mention.
private struct RequestSet {
    private struct Element: Hashable {
        let request: Int
        let name: ByteSlice
    }

    private(set) var requests: [KeyRequest] = []
    private var indexes: [CacheKey: Int] = [:]
    private var elements: Set<Element> = []

    /// Nil asks for the whole key.
    mutating func add(_ key: CacheKey, _ names: [ByteSlice]?) {
        let index = indexes[key] ?? requests.count
        if index == requests.count {
            indexes[key] = index
            requests.append(KeyRequest(key: key, elements: []))
        }
        guard let names else { return requests[index].elements = nil }
        for name in names where elements.insert(Element(request: index, name: name)).inserted {
            requests[index].elements?.append(name)
        }
    }
}
