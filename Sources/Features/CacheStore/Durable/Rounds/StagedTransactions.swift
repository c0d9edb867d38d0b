internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel

/// A partition's record of a transaction that spans partitions.
///
///     committed: 1 byte · seconds: 1 byte · the participants: a count and varints · each locked `key` row
public struct StagedTransaction: Sendable, Equatable {
    public let id: LockID

    /// The indexes of the partitions in ascending order; the first one decides the outcome.
    let participants: [Int]

    /// How long its coordinator has before a partition settles it.
    public let seconds: UInt8

    /// Only the first participant keeps a record after its commit, until the others have committed too.
    fileprivate(set) var isCommitted = false
    fileprivate var lockedRows: [ByteSlice] = []

    init(_ id: LockID, among participants: [Int], seconds: UInt8) {
        self.id = id
        self.participants = participants
        self.seconds = seconds
    }

    var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(isCommitted ? 1 : 0)
        writer.byte(seconds)
        writer.counts(participants)
        for row in lockedRows { writer.lengthPrefixed(row) }
        return writer.slice
    }

    init(_ id: LockID, decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        self.id = id
        isCommitted = try reader.byte() != 0
        seconds = try reader.byte()
        participants = try reader.counts()
        guard !participants.isEmpty, participants.allSatisfy({ UInt8(exactly: $0) != nil }) else {
            throw .malformed("the participants of a transaction")
        }
        while !reader.isAtEnd { lockedRows.append(try reader.lengthPrefixed()) }
    }
}

/// A partition's part in two-phase commits: it keeps their records and writes in rows, and their keys locked.
struct StagedTransactions {
    private(set) var records: [StagedTransaction] = []
    private(set) var hasReleasedLocks = false
    private let keys: DurableKeys
    private var rows: RowSet { keys.rows }

    init(in keys: DurableKeys) {
        self.keys = keys
        for row in rows.rows(at: rows.ranks(of: RowTag.transaction.keys)) {
            var name = ByteReader(row.key.dropping(1))
            if let record = try? StagedTransaction(
                LockID(from: &name),
                decoding: rows.value(of: row)
            ) {
                add(record)
            } else {
                rows.fail(.error(.invalidRow))
            }
        }
    }

    /// The transactions that may still change keys here.
    var prepared: [LockID] { records.filter { !$0.isCommitted }.map(\.id) }

    /// Replaces the writes of the current unit by a record of them.
    mutating func prepare(_ transaction: StagedTransaction) {
        let writes = RowWrites(base: .zero, changes: rows.changesOfUnit, needsRoom: false)
        var record = transaction
        record.lockedRows = keys.used
        rows.rollBack()
        rows.set(key(.transaction, record.id), to: record.encoded)
        rows.set(key(.stagedWrites, record.id), to: RowCodec.encode(writes))
        if rows.failure == nil { add(record) }
    }

    mutating func commit(_ id: LockID, in partition: Int) -> TransactionStatus {
        guard var record = records.first(where: { $0.id == id }) else { return .absent }
        guard !record.isCommitted else { return .committed }
        let stored = rows[key(.stagedWrites, id)].map(rows.value) ?? .empty
        guard let writes = try? RowCodec.decode(stored, needsRoom: false) else {
            rows.fail(.error(.invalidRow))
            return .prepared
        }
        rows.take(steps: writes.changes.count)
        guard rows.failure == nil else { return .prepared }
        for (key, value) in writes.changes { rows.setUnchecked(key, to: value) }
        remove(id)
        guard record.participants[0] == partition else { return .committed }
        (record.isCommitted, record.lockedRows) = (true, [])
        rows.setUnchecked(key(.transaction, id), to: record.encoded)
        add(record)
        return .committed
    }

    mutating func abort(_ id: LockID) -> TransactionStatus {
        guard !records.contains(where: { $0.id == id && $0.isCommitted }) else { return .committed }
        remove(id)
        return .absent
    }

    mutating func remove(_ id: LockID) {
        guard let index = records.firstIndex(where: { $0.id == id }) else { return }
        hasReleasedLocks = true
        keys.locked.subtract(records.remove(at: index).lockedRows)
        for tag in [RowTag.transaction, .stagedWrites] { rows.setUnchecked(key(tag, id), to: nil) }
    }

    private mutating func add(_ record: StagedTransaction) {
        records.append(record)
        keys.locked.formUnion(record.lockedRows)
    }

    private func key(_ tag: RowTag, _ id: LockID) -> ByteSlice {
        var writer = ByteWriter(capacity: 24)
        writer.byte(tag.rawValue)
        id.write(to: &writer)
        return writer.slice
    }
}
