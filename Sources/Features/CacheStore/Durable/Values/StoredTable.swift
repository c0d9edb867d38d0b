internal import MartletKeyspace
internal import MartletModel

/// A hash or set with a row for each element, in the order of their names' checksums, which are its cursors.
class StoredTable: StoredCollection, ElementTable {
    private static let checksumBytes = 4

    func row(of name: ByteSlice) -> Row? { rows[key(of: name)] }

    subscript(name: ByteSlice) -> ByteSlice? { row(of: name).map(rows.value) }

    func valueByteCount(of name: ByteSlice) -> Int? { row(of: name)?.valueByteCount }

    func value(of element: Entry) -> ByteSlice { self[element.key] ?? .empty }

    func element(matching name: CacheKey) -> Entry? { row(of: name.bytes).map(element) }

    func element(at position: Int) -> Entry {
        elements(at: position..<position + 1).first
            ?? Entry(CacheKey(element: .empty), value: .empty)
    }

    func elements(at positions: Range<Int>) -> ArraySlice<Entry> {
        rows(at: positions, in: .byName).map(element)[...]
    }

    func page(from cursor: UInt64, count: Int) -> (elements: ArraySlice<Entry>, next: UInt64) {
        let start = key(in: .byName) { $0.bigEndian(UInt32(clamping: cursor)) }
        let page = rows.page(
            of: start..<key(in: .byRank),
            count: count,
            cursorBytes: sectionBytes + Self.checksumBytes
        )
        let next: UInt32 = page.next?.key.bigEndian(at: sectionBytes) ?? 0
        return (page.rows.map(element)[...], UInt64(next))
    }

    func set(_ name: ByteSlice, to value: ByteSlice) {
        let key = key(of: name)
        let isNew = rows[key] == nil
        if isNew || type != .set { set(row: key, to: value, adding: isNew ? 1 : 0) }
    }

    func remove(_ name: ByteSlice) {
        let key = key(of: name)
        if rows[key] != nil { set(row: key, to: nil, adding: -1) }
    }

    func element(in row: Row) -> Entry {
        let name = row.key.dropping(sectionBytes + Self.checksumBytes)
        if name.count > CacheKey.bytesMax { rows.fail(.error(.invalidRow)) }
        rows.noteCopy(of: name.count)
        return Entry(CacheKey(element: rows.failure == nil ? name : .empty), value: .empty)
    }

    private func key(of name: ByteSlice) -> ByteSlice {
        key(in: .byName) {
            $0.bigEndian(CRC32C.of(name))
            $0.slice(name)
        }
    }
}
