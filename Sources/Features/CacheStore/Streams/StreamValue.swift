internal import MartletFormats
internal import MartletModel

/// A stream while a command works on it; `save` must follow its changes.
///
/// The header and the rows are a stored format. An ID in a key has 16 bytes, big-endian; all other
/// numbers are varints, and a string that is not last has its length first.
///
///     header: length · entries added · last ID · highest deleted ID · `trimmedID` · `blockLength`
///             · groups ever created · `destroyedGroupCount`
///     00 · ID → names and values in turn, each with its length
///     01 and 02: see `ConsumerGroup`
///     03 · number of a destroyed group → nothing
final class StreamValue {
    typealias Item = (id: StreamEntryID, fields: ByteSlice?)

    /// A command deletes this many rows itself, and leaves any more to the sweep.
    private static let removedAtOnceMax = 1_024

    private static let destroyedPrefix = ByteSlice([3])

    let rows: any OrderedRows
    private let index: IDIndex

    private(set) var length: Int
    var entriesAdded: UInt64
    var lastID: StreamEntryID
    var maxDeletedID: StreamEntryID

    /// The entries up to this one are trimmed but may still have rows; zero if there are none.
    private var trimmedID: StreamEntryID

    /// `~` trims whole blocks of this many entries, as many as Redis keeps in one node.
    private var blockLength: Int
    private var createdGroupCount: UInt64

    /// The groups that are destroyed but may still have rows.
    private var destroyedGroupCount: UInt64

    init(_ rows: any OrderedRows) {
        var header = ByteReader(rows.summary.header)
        self.rows = rows
        index = IDIndex(rows: rows, prefix: ByteSlice([0]))
        length = Int(clamping: header.number())
        entriesAdded = header.number()
        (lastID, maxDeletedID, trimmedID) = (header.id(), header.id(), header.id())
        blockLength = max(1, Int(clamping: header.number()))
        createdGroupCount = header.number()
        destroyedGroupCount = header.number()
    }

    /// Whether a full store refuses a row; it lets consumers drain a stream, but not grow it without bounds.
    static func needsRoom(for row: OrderedRows.Row, isNew: Bool, in stream: StoredValue) -> Bool {
        var header = ByteReader(stream.summary.header)
        if row.key.hasPrefix(destroyedPrefix) { return false }
        return row.key[0] == 0 || row.key.count + row.value.count > 256
            || isNew && stream.count / 4 > header.number()
    }

    /// The part of a header that changes only with the entries, and with each change of them.
    static func entryState(in header: ByteSlice) -> ByteSlice {
        var reader = ByteReader(header)
        _ = (reader.number(), reader.number(), reader.id(), reader.id())
        return header[0..<reader.position]
    }

    func save() {
        let header = ByteSlice {
            $0.varint(UInt64(clamping: length))
            $0.varint(entriesAdded)
            for id in [lastID, maxDeletedID, trimmedID] { $0.id(id) }
            $0.varint(UInt64(blockLength))
            $0.varint(createdGroupCount)
            $0.varint(destroyedGroupCount)
        }
        let isDue = trimmedID != .zero || destroyedGroupCount > 0
        rows.summary = RowSummary(dueAt: isDue ? 1 : 0, header: header)
    }

    /// Zero if the stream is empty.
    var firstID: StreamEntryID { index.ids(at: ranks().prefix(1)).first ?? .zero }

    /// Zero if the stream is empty.
    var topID: StreamEntryID { index.ids(at: ranks().suffix(1)).first ?? .zero }

    func ranks(
        from lower: StreamEntryID? = .zero,
        through upper: StreamEntryID = .max
    ) -> Range<Int> {
        guard let lower, lower <= lastID, length > 0, let first = trimmedID.next else {
            return 0..<0
        }
        return index.ranks(from: max(lower, first), through: upper)
    }

    func entries(at ranks: Range<Int>, bytesMax: Int = .max) -> [Item] {
        rows.rows(at: ranks, bytesMax: bytesMax).map { (IDIndex.id(in: $0.key), $0.value) }
    }

    func contains(_ id: StreamEntryID) -> Bool {
        id > trimmedID && rows.contains(index.key(of: id))
    }

    subscript(id: StreamEntryID) -> ByteSlice? { id > trimmedID ? rows[index.key(of: id)] : nil }

    /// The ID is above `lastID`.
    func append(_ id: StreamEntryID, fields: some Collection<ByteSlice>) {
        var writer = ByteWriter(capacity: fields.reduce(0) { $0 + $1.count + 4 })
        for field in fields { writer.lengthPrefixed(field) }
        rows[index.key(of: id)] = writer.slice
        (length, entriesAdded, lastID) = (length + 1, entriesAdded &+ 1, id)
        blockLength = min(100, max(1, 4_096 / max(1, writer.count)))
    }

    static func fields(in bytes: ByteSlice) -> [ByteSlice] {
        var (reader, fields) = (ByteReader(bytes), [ByteSlice]())
        while !reader.isAtEnd, let field = try? reader.lengthPrefixed() { fields.append(field) }
        return fields
    }

    func remove(_ id: StreamEntryID) -> Bool {
        guard contains(id) else { return false }
        rows[index.key(of: id)] = nil
        (length, maxDeletedID) = (length - 1, max(maxDeletedID, id))
        return true
    }

    /// How many of the first `count` entries fill whole blocks.
    func wholeBlocks(in count: Int) -> Int {
        guard count < length else { return length }
        let gone = Int((entriesAdded &- UInt64(clamping: length)) % UInt64(blockLength))
        return max(0, count - (count + gone) % blockLength)
    }

    /// Removes the first entries in logarithmic time, however many they are.
    func removeFirst(_ count: Int, chargedTo store: Store) {
        guard count > 0 else { return }
        let doomed = ranks().prefix(count)
        store.charge(changing: min(count, Self.removedAtOnceMax))
        if doomed.count <= Self.removedAtOnceMax {
            rows.remove(at: doomed)
        } else {
            trimmedID = index.ids(at: doomed.suffix(1)).first ?? trimmedID
        }
        length -= doomed.count
    }

    /// The rows that must be reclaimed before `lastID` may fall to `id`.
    func trimmedRowCount(above id: StreamEntryID) -> Int { id < trimmedID ? trimmedRanks.count : 0 }

    var groupRanks: Range<Int> { rows.ranks(withPrefix: ConsumerGroup.key(of: .empty)) }

    var groups: [ConsumerGroup] { rows.rows(at: groupRanks).map { ConsumerGroup($0, in: rows) } }

    func group(_ name: ByteSlice) -> ConsumerGroup? {
        let key = ConsumerGroup.key(of: name)
        return rows[key].map { ConsumerGroup((key, $0), in: rows) }
    }

    /// The group must be saved.
    func makeGroup(_ name: ByteSlice) -> ConsumerGroup {
        createdGroupCount &+= 1
        let value = ByteSlice { $0.varint(createdGroupCount) }
        return ConsumerGroup((ConsumerGroup.key(of: name), value), in: rows)
    }

    /// Returns the number of rows that it has reclaimed.
    func destroy(_ group: ConsumerGroup) -> Int {
        rows[ConsumerGroup.key(of: group.name)] = nil
        let marker = ByteSlice {
            $0.slice(Self.destroyedPrefix)
            $0.varint(group.number)
        }
        rows[marker] = .empty
        destroyedGroupCount &+= 1
        return reclaim(Self.removedAtOnceMax)
    }

    /// Deletes up to `limit` rows of trimmed entries and destroyed groups, and returns their number.
    func reclaim(_ limit: Int) -> Int {
        var count = 0
        if trimmedID != .zero {
            let ranks = trimmedRanks
            count = min(limit, ranks.count)
            rows.remove(at: ranks.prefix(count))
            if count == ranks.count { trimmedID = .zero }
        }
        while count < limit, destroyedGroupCount > 0,
            let marker = rows.keys(at: rows.ranks(withPrefix: Self.destroyedPrefix).prefix(1)).first
        {
            var number = ByteReader(marker.dropping(1))
            let ranks = rows.ranks(withPrefix: ConsumerGroup.prefix(of: number.number()))
            let doomed = rows.keys(at: ranks.prefix(limit - count))
                .prefix(exceeding: Container.reclaimedBytesMax) { $0.count }
            for key in doomed { rows[key] = nil }
            count += doomed.count
            guard doomed.count == ranks.count else { break }
            rows[marker] = nil
            destroyedGroupCount -= 1
        }
        return count
    }

    private var trimmedRanks: Range<Int> { index.ranks(through: trimmedID) }
}

// The counters behind the `entries-read` and `lag` of `XINFO GROUPS`, which deletions can make unknown.
extension StreamValue {
    /// Moves a group past entries that it has not had before.
    func advance(_ group: ConsumerGroup, past ids: [StreamEntryID]) {
        let first = firstID
        for id in ids {
            if let count = exactCount(readBy: group), group.lastDelivered >= first {
                group.entriesRead = count &+ 1
            } else {
                group.entriesRead = countAdded(through: id, first: first)
            }
            group.lastDelivered = id
        }
    }

    func lag(of group: ConsumerGroup) -> Int64? {
        guard entriesAdded > 0 else { return 0 }
        let count =
            exactCount(readBy: group) ?? countAdded(through: group.lastDelivered, first: firstID)
        return count.map { Int64(truncatingIfNeeded: entriesAdded) &- $0 }
    }

    private func exactCount(readBy group: ConsumerGroup) -> Int64? {
        length > 0 && maxDeletedID != .zero && maxDeletedID >= group.lastDelivered
            ? nil : group.entriesRead
    }

    private func countAdded(through id: StreamEntryID, first: StreamEntryID) -> Int64? {
        let added = Int64(truncatingIfNeeded: entriesAdded)
        if length == 0, id <= lastID { return added }
        if id != .zero, id < maxDeletedID { return nil }
        if id == lastID { return added }
        guard id <= first, maxDeletedID < first else { return nil }
        return added &- Int64(length) &+ (id == first ? 1 : 0)
    }
}

/// The rows whose keys are a prefix and an ID.
struct IDIndex {
    private static let idBytes = 16

    let rows: any OrderedRows
    let prefix: ByteSlice

    static func id(in key: ByteSlice) -> StreamEntryID {
        let start = max(0, key.count - idBytes)
        return StreamEntryID(key.bigEndian(at: start), key.bigEndian(at: start + idBytes / 2))
    }

    func key(of id: StreamEntryID) -> ByteSlice {
        ByteSlice {
            $0.slice(prefix)
            $0.bigEndian(id.milliseconds)
            $0.bigEndian(id.sequence)
        }
    }

    func ranks(from lower: StreamEntryID = .zero, through upper: StreamEntryID = .max) -> Range<Int>
    {
        rows.ranks(from: key(of: lower), before: ByteSlice(key(of: upper).array + [0]))
    }

    func ids(at ranks: Range<Int>) -> [StreamEntryID] { rows.keys(at: ranks).map(Self.id) }
}

extension ByteReader {
    /// Zero at the end, so that an empty header is that of a new stream.
    mutating func number() -> UInt64 { (try? varint()) ?? 0 }

    mutating func id() -> StreamEntryID { StreamEntryID(number(), number()) }
}

extension ByteWriter {
    mutating func id(_ id: StreamEntryID) {
        varint(id.milliseconds)
        varint(id.sequence)
    }
}
