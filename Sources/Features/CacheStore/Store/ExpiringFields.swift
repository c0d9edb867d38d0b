internal import MartletModel

/// A hash whose fields may expire, as it is at one time: expired fields are absent, whether reclaimed or not.
///
/// A field with an expiry has two rows, which are a stored format; times are 8 bytes, big-endian.
///
///     00 · name → time
///     01 · time · name → nothing
final class ExpiringFields: ElementTable {
    private static let byTime = ByteSlice([1])

    private let table: any ElementTable
    private let rows: any OrderedRows
    private let now: Int64
    private(set) var expiredCount = 0

    /// Used only while there are expired fields, and only by commands that change nothing.
    private lazy var liveElements = table.elements.filter { !isExpired($0.key) }

    init(_ table: any ElementTable, expiries rows: any OrderedRows, now: Int64) {
        self.table = table
        self.rows = rows
        self.now = now
        if rows.summary.isDue(at: now) { expiredCount = expiredRanks.count }
    }

    var count: Int { max(0, table.count - expiredCount) }
    var byteCount: Int { table.byteCount }

    subscript(name: ByteSlice) -> ByteSlice? { isExpired(name) ? nil : table[name] }

    func valueByteCount(of name: ByteSlice) -> Int? {
        isExpired(name) ? nil : table.valueByteCount(of: name)
    }

    func value(of element: Entry) -> ByteSlice { table.value(of: element) }

    func element(matching name: CacheKey) -> Entry? {
        isExpired(name.bytes) ? nil : table.element(matching: name)
    }

    func element(at position: Int) -> Entry {
        expiredCount > 0 && position < liveElements.count
            ? liveElements[position] : table.element(at: position)
    }

    func elements(at positions: Range<Int>) -> ArraySlice<Entry> {
        expiredCount > 0
            ? liveElements[positions.clamped(to: liveElements.indices)]
            : table.elements(at: positions)
    }

    func page(from cursor: UInt64, count: Int) -> (elements: ArraySlice<Entry>, next: UInt64) {
        let page = table.page(from: cursor, count: count)
        return (page.elements.filter { !isExpired($0.key) }[...], page.next)
    }

    /// Keeps the expiry of a field that is present.
    func set(_ name: ByteSlice, to value: ByteSlice) {
        if isExpired(name) { setExpiry(of: name, to: 0) }
        table.set(name, to: value)
    }

    func remove(_ name: ByteSlice) {
        setExpiry(of: name, to: 0)
        table.remove(name)
    }

    /// Zero if the field does not expire.
    func expiry(of name: ByteSlice) -> Int64 { rows[Self.key(of: name)]?.bigEndian(at: 0) ?? 0 }

    /// The time is in the future, or zero for no expiry.
    func setExpiry(of name: ByteSlice, to time: Int64) {
        let former = expiry(of: name)
        guard time != former else { return }
        if former != 0 { rows[Self.key(of: name, at: former)] = nil }
        if former != 0, now > former { expiredCount -= 1 }
        rows[Self.key(of: name)] = time == 0 ? nil : ByteSlice { $0.bigEndian(time) }
        if time != 0 { rows[Self.key(of: name, at: time)] = .empty }
    }

    /// Must follow all changes.
    func summarize() {
        let ranks = rows.ranks(withPrefix: Self.byTime)
        func time(at part: Range<Int>) -> Int64 { rows.keys(at: part).first?.bigEndian(at: 1) ?? 0 }
        let summary = RowSummary(
            dueAt: time(at: ranks.prefix(1)),
            endsAt: ranks.count < table.count ? 0 : time(at: ranks.suffix(1))
        )
        if summary != rows.summary { rows.summary = summary }
    }

    /// Removes up to `limit` expired fields, and returns their number.
    func reclaim(_ limit: Int) -> Int {
        let keys = rows.keys(at: expiredRanks.prefix(limit))
        let doomed = keys.prefix(exceeding: Container.reclaimedBytesMax) { $0.count }
        for key in doomed { remove(key.dropping(9)) }
        summarize()
        return doomed.count
    }

    private var expiredRanks: Range<Int> {
        rows.ranks(from: Self.byTime, before: Self.key(of: .empty, at: now))
    }

    private func isExpired(_ name: ByteSlice) -> Bool {
        guard expiredCount > 0, case let time = expiry(of: name), time != 0 else { return false }
        return now > time
    }

    private static func key(of name: ByteSlice, at time: Int64? = nil) -> ByteSlice {
        ByteSlice {
            $0.byte(time == nil ? 0 : 1)
            if let time { $0.bigEndian(time) }
            $0.slice(name)
        }
    }
}
