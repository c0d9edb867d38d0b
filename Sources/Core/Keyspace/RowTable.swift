public import MartletBytes
internal import MartletKeyspaceModel
public import MartletModel

/// A live key of a keyspace, whose value may be evicted.
public struct Row: Sendable {
    fileprivate let version: KeyVersion

    fileprivate init(_ version: KeyVersion) { self.version = version }

    /// A row that has not been written yet; its revision is zero.
    public init(key: ByteSlice, value: ByteSlice) {
        version = KeyVersion(rowOf: key, value: value, at: ChangePosition())
    }

    public var key: ByteSlice { version.key }
    public var revision: Revision { version.position.revision }
    public var valueByteCount: Int { version.value.byteCount }
}

/// Changes that were computed from one revision of a keyspace, and are valid only on top of it.
public struct RowWrites: Sendable {
    /// A nil value deletes the key.
    public typealias Change = (key: ByteSlice, value: ByteSlice?)

    public var base: Revision

    /// Each key appears at most once.
    public var changes: [Change]

    /// False for changes that are admitted without room, because they free some or finish a transaction.
    public var needsRoom: Bool

    public init(base: Revision, changes: [Change], needsRoom: Bool) {
        self.base = base
        self.changes = changes
        self.needsRoom = needsRoom
    }
}

/// A keyspace's keys as an ordered map without history, for a durable prefix (ADR 114); copying is O(1).
public struct RowTable: Sendable {
    public fileprivate(set) var revision: Revision
    fileprivate var history: KeyHistory

    public func row(_ key: ByteSlice) -> Row? { history.liveVersion(of: key).map(Row.init) }

    /// The number of rows before `key`.
    public func rank(of key: ByteSlice) -> Int { history.newest.liveCount(from: nil, to: key) }

    /// The rows with these ranks, as far as they exist; finding the first takes logarithmic time.
    public func rows(at ranks: Range<Int>) -> [Row] {
        guard !ranks.isEmpty, let first = history.newest.key(atLiveRank: ranks.lowerBound) else {
            return []
        }
        var rows: [Row] = []
        history.newest.visit(from: first, to: nil) { _, version in
            if !version.isTombstone { rows.append(Row(version)) }
            return rows.count < ranks.count
        }
        return rows
    }

    /// Throws only `KeyspaceError.value`.
    public func value(of row: Row) throws(KeyspaceError) -> ByteSlice {
        try history.value(of: row.version)
    }

    /// Makes the changes in one revision, which passes even if they change nothing.
    ///
    /// What they replace is dropped at once, and a deletion leaves no tombstone.
    public mutating func write(_ changes: [RowWrites.Change]) {
        var writes = Writes(after: revision, returnsValues: false)
        for (key, value) in changes {
            if let value {
                let version = KeyVersion(
                    rowOf: key.compacted,
                    value: value.compacted,
                    at: writes.nextPosition()
                )
                history.replace(with: version)
            } else if let version = history.liveVersion(of: key) {
                history.drop(version)
            }
        }
        revision = revision.next
    }
}

extension Keyspace {
    public var rowTable: RowTable { RowTable(revision: revision, history: history) }

    /// Also compacts; the response has not `succeeded` if the keyspace has left the base revision.
    mutating func write(_ request: RowWrites) throws(KeyspaceError) -> TxnResponse {
        guard request.base == revision else { return TxnResponse(header: header, succeeded: false) }
        // A key's versions must be dropped oldest first, so any other history goes before the write.
        if compactRevision < revision {
            _ = try compact(CompactionRequest(revision: revision.number))
        }
        sweep(limit: .max)
        // Moved, because a second reference would make each change copy its path through the tree.
        var table = RowTable(revision: revision, history: exchange(&history, with: KeyHistory()))
        table.write(request.changes)
        revision = table.revision
        swap(&history, &table.history)
        _ = try compact(CompactionRequest(revision: revision.number))
        return TxnResponse(header: header, succeeded: true)
    }
}

extension KeyVersion {
    fileprivate convenience init(
        rowOf key: ByteSlice,
        value: ByteSlice,
        at position: ChangePosition
    ) {
        self.init(
            key: key,
            value: .resident(value),
            position: position,
            createRevision: position.revision,
            version: 1,
            lease: .none,
            ancestry: .none
        )
    }
}
