internal import MartletKeyspace
internal import MartletModel

/// A partition's rows with the changes of one round on top.
///
/// Commands use it through interfaces that cannot fail. After a `failure`, reads therefore return anything,
/// and the unit must be rolled back.
final class RowSet {
    enum Failure: Equatable {
        /// A value is only on disk, or a unit takes too long for a shard, so the round must run on another thread.
        case needsThread

        /// A transaction has locked a key, the round may not write, or the unit exceeds its `Allowance`.
        case blocked
        case error(CommandError)
    }

    /// What one unit may write; with the rest of its round, that fits a log entry.
    static let unitBytesMax = 24 << 20
    static let unitRowsMax = 1 << 19

    /// A *step* searches for a row, reads one or changes one; a shard can spare some milliseconds for a unit.
    static let stepsOnShardMax = 16_384
    private static let stepsMax = 1 << 23

    /// The rows that `visit` passes in the time of one step.
    private static let visitedRowsPerStep = 8

    /// What a row takes in memory beside its key and value, rounded up.
    private static let rowOverheadBytes = 256

    private struct Change {
        let key: ByteSlice
        let value: ByteSlice?
        let needsRoom: Bool

        /// The position of the key's previous change.
        let replaced: Int?
        var isSuperseded = false
    }

    let base: RowTable
    private(set) var failure: Failure?
    var isReadOnly = false

    /// As in a `Store`; a unit may read twice as much in names and values, each of which may be a copy.
    var replyBytesMax = Batch.replyBytesMax
    var stringBytesMax = Store.valueBytesMax

    /// The steps after which a unit needs a thread that may take long.
    var shortStepsMax = stepsOnShardMax

    /// The steps of all units, beyond which the whole round must run again with more memory.
    var roundStepsMax = Int.max
    var exceedsRound: Bool { steps > roundStepsMax }

    /// Lifts the limits of a unit.
    var isUnbounded = false

    /// The size of all changes, and of those since `beginUnit`.
    private(set) var byteCount = 0
    private var unit = (start: 0, byteCount: 0, readBytes: 0)
    private var reserve = (rowCount: 0, byteCount: 0)

    /// The steps so far, and those before the current unit.
    private(set) var steps = 0
    private var stepsBeforeUnit = 0
    private let mayTakeLong: Bool

    private var log: [Change] = []
    private var latest: [ByteSlice: Int] = [:]

    /// A bit for each tag that may occur in the log, which saves most reads from hashing their key.
    private var changedTags: UInt64 = 0
    private var ordered: OrderedChanges?

    /// The key of the last query by rank.
    private var queried = ByteSlice.empty

    /// The last search for an element in `base`, since a write often looks for its row more than once.
    private var lastFound: (key: ByteSlice, row: Row?) = (.empty, nil)
    private var collectionCount: UInt64 = 0

    init(_ base: RowTable, expectedChanges: Int, mayTakeLong: Bool) {
        self.mayTakeLong = mayTakeLong
        log.reserveCapacity(expectedChanges)
        latest.reserveCapacity(expectedChanges)
        self.base = base
    }

    var changeCount: Int { log.count }

    /// The last change of each key.
    var changes: [RowWrites.Change] { changes(from: 0) }
    var changesOfUnit: [RowWrites.Change] { changes(from: unit.start) }
    var byteCountOfUnit: Int { unit.byteCount }

    /// The size of the strings and elements that the unit stores.
    var valueBytesOfUnit: Int {
        log[unit.start...].reduce(0) { $0 + ($1.needsRoom ? $1.value?.count ?? 0 : 0) }
    }

    /// Whether the unit stores a key or an element; deleting or expiring one needs no room.
    var unitNeedsRoom: Bool { log[unit.start...].contains(where: \.needsRoom) }

    /// The memory of the rows that the unit adds without needing room; zero if it removes as many.
    var reserveBytesOfUnit: Int { reserve.rowCount > 0 ? max(0, reserve.byteCount) : 0 }

    /// Counts a row that is added (1) or removed (-1), of a kind for which a full store has only its reserve.
    func countReserve(_ change: Int, rowBytes: Int) {
        reserve.rowCount += change
        reserve.byteCount += change * (rowBytes + Self.rowOverheadBytes)
    }

    func beginUnit() {
        (unit, stepsBeforeUnit, failure) = ((log.count, 0, 0), steps, nil)
        reserve = (0, 0)
    }

    /// Undoes the changes since `beginUnit`.
    func rollBack() {
        while log.count > unit.start, let change = log.popLast() {
            latest[change.key] = change.replaced
            if let replaced = change.replaced { log[replaced].isSuperseded = false }
        }
        if ordered?.count ?? 0 > log.count { ordered = nil }
        byteCount -= unit.byteCount
        beginUnit()
    }

    /// The first failure counts.
    func fail(_ reason: Failure) { failure = failure ?? reason }

    /// An ID that no collection of the partition has had, since a revision is written only once.
    func makeCollectionID() -> ByteSlice {
        collectionCount += 1
        var writer = ByteWriter()
        writer.varint(UInt64(base.revision.next.number))
        writer.varint(collectionCount)
        return writer.slice
    }

    subscript(key: ByteSlice) -> Row? {
        take(steps: 1)
        if let index = position(of: key) {
            return log[index].value.map { Row(key: key, value: $0) }
        }
        guard key[0] == RowTag.element.rawValue else { return base.row(key) }
        if lastFound.key != key { lastFound = (key, base.row(key)) }
        return lastFound.row
    }

    func isChanged(_ key: ByteSlice) -> Bool { position(of: key) != nil }

    /// Whether a client can see any change after the first `count`.
    ///
    /// A command that only reads deletes nothing but what has expired.
    func hasVisibleChanges(after count: Int, byRead isRead: Bool) -> Bool {
        log.dropFirst(count).contains { (change: Change) -> Bool in
            let tag: RowTag? = RowTag(rawValue: change.key[0])
            if tag == .watch || tag == .receipt { return false }
            return !isRead || change.value != nil && tag != .garbage
        }
    }

    func noteCopy(of byteCount: Int) {
        unit.readBytes += byteCount
        guard unit.readBytes > 2 * replyBytesMax, !isUnbounded else { return }
        fail(.error(.readsTooMuch(limit: 2 * replyBytesMax)))
    }

    func value(of row: Row) -> ByteSlice {
        noteCopy(of: row.valueByteCount)
        guard failure == nil else { return .empty }
        if let value = row.residentValue { return value }
        do throws(KeyspaceError) {
            return try base.value(of: row)
        } catch {
            fail(error == .value(.evicted) ? .needsThread : .error(.unreadableValue))
            return .empty
        }
    }

    /// A nil value deletes the row; without `needsRoom`, a key or element is stored even if the store is full.
    func set(_ key: ByteSlice, to value: ByteSlice?, needsRoom: Bool = true) {
        let size = key.count + (value?.count ?? 0) + 8
        take(steps: 1)
        if isReadOnly { fail(.blocked) }
        if unit.byteCount + size > Self.unitBytesMax || log.count - unit.start >= Self.unitRowsMax,
            !isUnbounded
        {
            fail(.error(.writesTooMuch))
        }
        guard failure == nil else { return }
        let isData =
            key[0] == RowTag.key.rawValue || key[0] == RowTag.element.rawValue
            || key[0] == RowTag.watch.rawValue
        append(key, value, needsRoom: needsRoom && isData && value != nil)
    }

    /// Sets a row beyond the limits of a unit, for writes that have already kept them.
    func setUnchecked(_ key: ByteSlice, to value: ByteSlice?) {
        append(key, value, needsRoom: false)
    }

    /// A rank is valid until the next change, or query of another collection or kind of row.
    func rank(of key: ByteSlice) -> Int {
        take(steps: 1)
        queried = key
        return updatedOrder()?.table.rank(of: key) ?? base.rank(of: key)
    }

    func ranks(of keys: Range<ByteSlice>) -> Range<Int> {
        rank(of: keys.lowerBound)..<rank(of: keys.upperBound)
    }

    func rows(at ranks: Range<Int>) -> [Row] {
        var rows: [Row] = []
        take(steps: ranks.count - ranks.count / Self.visitedRowsPerStep)
        if failure == nil { rows.reserveCapacity(min(ranks.count, 1_024)) }
        visit(ranks) { rows.append($0) }
        return rows
    }

    /// Shows `rows(at:)` to a `body` that takes little time and changes nothing.
    func visit(_ ranks: Range<Int>, _ body: (Row) -> Void) {
        take(steps: 1 + ranks.count / Self.visitedRowsPerStep)
        guard failure == nil else { return }
        guard let order = updatedOrder() else { return base.visit(ranks, body) }
        order.table.visit(ranks, body)
    }

    /// At least `count` rows if there are as many, and the row after them.
    ///
    /// A cursor holds only the first `cursorBytes` of a key, so rows that share them stay together.
    func page(of keys: Range<ByteSlice>, count: Int, cursorBytes: Int) -> (rows: [Row], next: Row?)
    {
        var (rest, page) = (ranks(of: keys), [Row]())
        var wanted = max(1, count)
        while case let found = rows(at: rest.prefix(wanted)), let first = found.first {
            if let last = page.last?.key,
                !first.key.hasPrefix(last[0..<min(cursorBytes, last.count)])
            {
                return (page, first)
            }
            page += found
            (rest, wanted) = (rest.dropFirst(found.count), 1)
        }
        return (page, nil)
    }

    /// Counts work before it is done.
    func take(steps count: Int) {
        steps += min(count, Self.stepsMax + 1)
        if exceedsRound, !isUnbounded { return fail(.needsThread) }
        guard steps - stepsBeforeUnit > (mayTakeLong ? Self.stepsMax : shortStepsMax),
            !isUnbounded
        else { return }
        fail(mayTakeLong ? .error(.tooMuchWork) : .needsThread)
    }

    private func position(of key: ByteSlice) -> Int? {
        changedTags >> (key[0] & 63) & 1 == 0 ? nil : latest[key]
    }

    /// Nil while nothing has changed.
    private func updatedOrder() -> OrderedChanges? {
        guard !log.isEmpty else { return nil }
        let order = ordered ?? OrderedChanges(base)
        for change in log[order.count...] { order.add(change.key, change.value) }
        order.apply(around: queried)
        ordered = order
        return order
    }

    private func append(_ key: ByteSlice, _ value: ByteSlice?, needsRoom: Bool) {
        let replaced = latest.updateValue(log.count, forKey: key)
        if let replaced { log[replaced].isSuperseded = true }
        log.append(Change(key: key, value: value, needsRoom: needsRoom, replaced: replaced))
        changedTags |= 1 << (key[0] & 63)
        let size = key.count + (value?.count ?? 0) + 8
        byteCount += size
        unit.byteCount += size
    }

    private func changes(from start: Int) -> [RowWrites.Change] {
        var changes: [RowWrites.Change] = []
        changes.reserveCapacity(log.count - start)
        for index in start..<log.count where !log[index].isSuperseded {
            changes.append((log[index].key, log[index].value))
        }
        return changes
    }
}

extension CommandError {
    static let invalidRow = CommandError(
        "ERR not executed: the key's stored data is invalid: restore the prefix from a backup"
    )
    fileprivate static let unreadableValue = CommandError(
        "CLUSTERDOWN not executed: a value cannot be read from the disk, and is being repaired"
    )
    fileprivate static let writesTooMuch = CommandError(
        "ERR not executed: a command or transaction can write at most \(RowSet.unitBytesMax) bytes "
            + "and \(RowSet.unitRowsMax) rows to a durable partition: change less at a time"
    )

    fileprivate static func readsTooMuch(limit: Int) -> CommandError {
        CommandError(
            "ERR not executed: a command or transaction can read at most \(limit) "
                + "bytes of a durable partition: read less at a time"
        )
    }
}
