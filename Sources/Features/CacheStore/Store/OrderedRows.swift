internal import MartletModel

/// What a value with `OrderedRows` keeps beside its key, where reading it takes no search.
struct RowSummary: Equatable {
    /// The time after which the value has rows to reclaim, or zero.
    var dueAt: Int64 = 0

    /// The time after which all fields of a hash have expired, or zero.
    var endsAt: Int64 = 0

    /// Empty unless the value is a stream.
    var header = ByteSlice.empty

    func isDue(at now: Int64) -> Bool { dueAt != 0 && now > dueAt }

    func dueAt(withKeyExpiry time: Int64) -> Int64 {
        dueAt == 0 || time == 0 ? max(dueAt, time) : min(dueAt, time)
    }

    func hasEnded(at now: Int64) -> Bool { endsAt != 0 && now > endsAt }
}

/// Small rows in the order of their keys, which hold a stream or the expiries of a hash's fields.
///
/// After a failure of a durable partition's `RowSet`, reads return anything, and must not cause a trap.
protocol OrderedRows {
    typealias Row = (key: ByteSlice, value: ByteSlice)

    var summary: RowSummary { get nonmutating set }

    /// Setting nil deletes the row.
    subscript(key: ByteSlice) -> ByteSlice? { get nonmutating set }

    /// It does not read the value.
    func contains(_ key: ByteSlice) -> Bool

    /// The position at which the key is or would be; the first row need not have rank zero.
    func rank(of key: ByteSlice) -> Int
    func keys(at ranks: Range<Int>) -> [ByteSlice]

    /// Stops after the row with which the values exceed `bytesMax`.
    func rows(at ranks: Range<Int>, bytesMax: Int) -> [Row]
}

extension OrderedRows {
    func ranks(from lower: ByteSlice, before upper: ByteSlice) -> Range<Int> {
        let first = rank(of: lower)
        return first..<max(first, rank(of: upper))
    }

    /// The prefix must have a byte other than 0xff.
    func ranks(withPrefix prefix: ByteSlice) -> Range<Int> {
        var end = prefix.array
        while end.last == 0xff { end.removeLast() }
        end[end.count - 1] += 1
        return ranks(from: prefix, before: ByteSlice(end))
    }

    func rows(at ranks: Range<Int>) -> [Row] { rows(at: ranks, bytesMax: .max) }

    /// No key begins with 0xff.
    var allRanks: Range<Int> { ranks(from: .empty, before: ByteSlice([0xff])) }

    func remove(at ranks: Range<Int>) { for key in keys(at: ranks) { self[key] = nil } }
}

final class MemoryRows: OrderedRows {
    /// The key and then the value, in one allocation.
    private struct Item {
        let bytes: [UInt8]
        let keyCount: Int

        var key: ByteSlice { ByteSlice(bytes)[0..<keyCount] }
        var value: ByteSlice { ByteSlice(bytes)[keyCount..<bytes.count] }
    }

    private static let objectBytes = 192

    private var items = RankTree<Item>()
    private var itemBytes = 0
    var undoLog: UndoLog?

    var summary = RowSummary() {
        didSet { undoLog?.record(keeping: oldValue.header.count) { self.summary = oldValue } }
    }

    /// A stream's header counts as a row, so an empty stream keeps its key.
    var count: Int { items.count + (summary.header.isEmpty ? 0 : 1) }

    var byteCount: Int { Self.objectBytes + itemBytes + items.byteCount }

    subscript(key: ByteSlice) -> ByteSlice? {
        get { item(at: rank(of: key), with: key)?.value }
        set {
            let rank = rank(of: key)
            if item(at: rank, with: key) != nil { remove(rank: rank) }
            guard let newValue else { return }
            var writer = ByteWriter(capacity: key.count + newValue.count)
            writer.slice(key)
            writer.slice(newValue)
            insert(Item(bytes: writer.bytes, keyCount: key.count), at: rank)
        }
    }

    func contains(_ key: ByteSlice) -> Bool { self[key] != nil }

    func rank(of key: ByteSlice) -> Int { items.rank { $0.key < key } }

    func keys(at ranks: Range<Int>) -> [ByteSlice] { ranks.isEmpty ? [] : items[ranks].map(\.key) }

    func rows(at ranks: Range<Int>, bytesMax: Int) -> [Row] {
        guard !ranks.isEmpty else { return [] }
        return items[ranks].prefix(exceeding: bytesMax) { $0.bytes.count - $0.keyCount }
            .map { ($0.key, $0.value) }
    }

    /// Frees up to `limit` rows of a value that will not be used again.
    func dismantle(_ limit: Int) {
        for _ in 0..<min(limit, items.count) { remove(rank: items.count - 1) }
        if items.count == 0 { summary = RowSummary() }
    }

    private func item(at rank: Int, with key: ByteSlice) -> Item? {
        guard rank < items.count, case let item = items[rank], item.key == key else { return nil }
        return item
    }

    private func insert(_ item: Item, at rank: Int) {
        items.insert(item, at: rank)
        itemBytes += item.bytes.heapBytes
        undoLog?.record(keeping: 0) { self.remove(rank: rank) }
    }

    private func remove(rank: Int) {
        let former = items.remove(at: rank)
        itemBytes -= former.bytes.heapBytes
        undoLog?.record(keeping: former.bytes.count) { self.insert(former, at: rank) }
    }
}

extension Array {
    /// The elements up to and including the one with which their sizes exceed `limit`.
    func prefix(exceeding limit: Int, size: (Element) -> Int) -> ArraySlice<Element> {
        var left = limit
        return prefix { element in
            defer { left -= size(element) }
            return left >= 0
        }
    }
}

extension ByteSlice {
    /// The key or value of a small row.
    init(writing fill: (inout ByteWriter) -> Void) {
        var writer = ByteWriter(capacity: 48)
        fill(&writer)
        self = writer.slice
    }
}
