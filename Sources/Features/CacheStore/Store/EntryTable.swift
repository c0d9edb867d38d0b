internal import MartletModel

/// A hash table whose entries lie in one array without gaps, so that they can be sampled and scanned.
///
/// A removal moves the last entry into the gap. Entries therefore only move down, and a scan from the
/// end to the start meets every entry that is present throughout, although some perhaps twice.
final class EntryTable {
    private static let objectBytes = 96

    private(set) var entries: [Entry] = []

    /// The index, with linear probing: an entry's hash above its position plus one, or zero.
    private var slots: [UInt64] = []

    /// One less than the number of slots, so that a search need not wait for their array's header.
    private var slotMask = 0
    private(set) var copyCount = 0

    /// The entries that are no copies and have an expiry, and all for which a sweep will have work.
    private(set) var expiringCount = 0
    private(set) var dueCount = 0

    /// Only for a table of keys.
    var database: UInt8 = 0

    /// Gets the changes by name.
    var undoLog: UndoLog?

    var count: Int { entries.count }

    /// All memory that the table holds.
    var byteCount: Int { Self.objectBytes + entryBytes + arrayBytes }
    private var entryBytes = 0

    /// The size of `entries` and `slots`; reading their capacities would cost each command two cache misses.
    private var arrayBytes = 0

    func position(of key: CacheKey) -> Int? {
        guard !slots.isEmpty else { return nil }
        var slot = home(of: key.hash)
        while case let content = slots[slot], content != 0 {
            if Self.hash(in: content) == key.hash {
                let position = Int(UInt32(truncatingIfNeeded: content)) - 1
                if entries[position].key == key.bytes { return position }
            }
            slot = next(slot)
        }
        return nil
    }

    /// Adds an entry whose key is absent, and returns its position.
    func insert(_ entry: Entry) -> Int {
        if count == entries.capacity { entries.reserveCapacity(max(2, count + count / 2 + 1)) }
        if 4 * (count + 1) > 3 * slots.count { resizeIndex(to: max(4, 2 * slots.count)) }
        place(Self.content(entry.hash, count))
        account(for: entry, 1)
        entries.append(entry)
        measureArrays()
        return count - 1
    }

    /// Changes an entry, and accounts for its new size.
    func update<Result>(at position: Int, _ body: (inout Entry) -> Result) -> Result {
        account(for: entries[position], -1)
        defer { account(for: entries[position], 1) }
        return body(&entries[position])
    }

    func touch(at position: Int, by policy: inout EvictionPolicy, now: Int64) {
        policy.noteAccess(to: &entries[position], now: now)
    }

    func remove(at position: Int) {
        account(for: entries[position], -1)
        vacate(slot(of: position))
        let last = count - 1
        if position < last {
            slots[slot(of: last)] = Self.content(entries[last].hash, position)
            entries.swapAt(position, last)
        }
        entries.removeLast()
        defer { measureArrays() }
        if slots.count > 8, count < slots.count / 8 { resizeIndex(to: slots.count / 2) }
        guard entries.capacity > 8, count < entries.capacity / 3 else { return }
        var smaller: [Entry] = []
        smaller.reserveCapacity(count + count / 2)
        smaller.append(contentsOf: entries)
        entries = smaller
    }

    /// Swaps the last entry with another, which undoes the move that a removal has made.
    func moveLast(to position: Int) {
        let last = count - 1
        guard position < last else { return }
        let (lastSlot, otherSlot) = (slot(of: last), slot(of: position))
        slots[lastSlot] = Self.content(entries[last].hash, position)
        slots[otherSlot] = Self.content(entries[position].hash, last)
        entries.swapAt(position, last)
    }

    /// Frees up to `limit` entries of a table that will not be used again, and passes on their containers.
    func dismantle(_ limit: Int, nested: (Container) -> Void) {
        slots = []
        measureArrays()
        for _ in 0..<min(limit, count) {
            let entry = entries.removeLast()
            account(for: entry, -1)
            entry.container.map(nested)
        }
    }

    /// The positions that a scan visits next; the lower bound is the next cursor, and zero is the end.
    func scanRange(from cursor: UInt64, count limit: Int) -> Range<Int> {
        let end = cursor == 0 ? count : min(count, Int(clamping: cursor))
        return max(0, end - limit)..<end
    }

    private func measureArrays() { arrayBytes = entries.heapBytes + slots.heapBytes }

    private func account(for entry: borrowing Entry, _ sign: Int) {
        entryBytes += sign * entry.heapBytes
        if entry.dueAt != 0 { dueCount += sign }
        if entry.isCopy { copyCount += sign } else if entry.expiresAt != 0 { expiringCount += sign }
    }

    private static func content(_ hash: UInt32, _ position: Int) -> UInt64 {
        UInt64(hash) << 32 | UInt64(position + 1)
    }

    private static func hash(in content: UInt64) -> UInt32 { UInt32(content >> 32) }

    private func home(of hash: UInt32) -> Int { Int(hash) & slotMask }

    private func next(_ slot: Int) -> Int { (slot + 1) & slotMask }

    private func slot(of position: Int) -> Int {
        let hash = entries[position].hash
        var slot = home(of: hash)
        while slots[slot] != Self.content(hash, position) { slot = next(slot) }
        return slot
    }

    private func place(_ content: UInt64) {
        var slot = home(of: Self.hash(in: content))
        while slots[slot] != 0 { slot = next(slot) }
        slots[slot] = content
    }

    /// Moves later slots back instead of leaving a tombstone (Knuth's algorithm R).
    private func vacate(_ vacated: Int) {
        var (gap, slot) = (vacated, next(vacated))
        while case let content = slots[slot], content != 0 {
            if (slot - home(of: Self.hash(in: content))) & slotMask >= (slot - gap) & slotMask {
                slots[gap] = content
                gap = slot
            }
            slot = next(slot)
        }
        slots[gap] = 0
    }

    private func resizeIndex(to size: Int) {
        let former = slots
        (slots, slotMask) = (Array(repeating: 0, count: size), size - 1)
        for content in former where content != 0 { place(content) }
    }
}

// Fields and members by name; a member's value is empty.
extension EntryTable: ElementTable {
    subscript(name: ByteSlice) -> ByteSlice? {
        position(of: CacheKey(element: name)).map { entries[$0].value }
    }

    func valueByteCount(of name: ByteSlice) -> Int? { self[name]?.count }

    func value(of element: Entry) -> ByteSlice { element.value }

    func element(matching name: CacheKey) -> Entry? { position(of: name).map { entries[$0] } }

    func element(at position: Int) -> Entry { entries[position] }

    func elements(at positions: Range<Int>) -> ArraySlice<Entry> { entries[positions] }

    func page(from cursor: UInt64, count: Int) -> (elements: ArraySlice<Entry>, next: UInt64) {
        let range = scanRange(from: cursor, count: count)
        return (entries[range], UInt64(range.lowerBound))
    }

    func set(_ name: ByteSlice, to value: ByteSlice) {
        let key = CacheKey(element: name)
        if let position = position(of: key) {
            recordElement(at: position, isRemoved: false)
            update(at: position) { $0.setValue(value) }
        } else {
            _ = insert(Entry(key, value: value))
            undoLog?.record(keeping: name.count) { [name = name.compacted] in self.remove(name) }
        }
    }

    func remove(_ name: ByteSlice) {
        guard let position = position(of: CacheKey(element: name)) else { return }
        recordElement(at: position, isRemoved: true)
        remove(at: position)
    }

    private func recordElement(at position: Int, isRemoved: Bool) {
        guard let undoLog else { return }
        let former = entries[position]
        undoLog.record(keeping: former.heapBytes) {
            self.set(former.key, to: former.value)
            if isRemoved { self.moveLast(to: position) }
        }
    }
}
