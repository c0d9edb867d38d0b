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

    /// Nil if the value is evicted.
    public var residentValue: ByteSlice? {
        if case .resident(let bytes) = version.value { bytes } else { nil }
    }

    /// Compares without reading the disk, so an evicted value may differ although it has the `digest` of `value`.
    public func mayHold(_ value: ByteSlice, digest: ValueDigest) -> Bool {
        guard version.value.byteCount == value.count else { return false }
        switch version.value {
        case .resident(let bytes): return bytes == value
        case .evicted(let own): return own == digest
        }
    }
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

/// A keyspace's keys as an ordered map without history, for a durable prefix (docs/design/durable.md); copying is O(1).
public struct RowTable: Sendable {
    public let revision: Revision
    private let history: KeyHistory
    private var index: OrderedTree<ByteSlice, KeyVersion>

    fileprivate init(_ history: KeyHistory, at revision: Revision) {
        (self.history, self.revision, index) = (history, revision, history.newest)
    }

    public func row(_ key: ByteSlice) -> Row? {
        guard let version = index.value(of: key), !version.isTombstone else { return nil }
        return Row(version)
    }

    /// The number of rows before `key`.
    public func rank(of key: ByteSlice) -> Int { index.liveCount(from: nil, to: key) }

    /// The rows with these ranks, as far as they exist; finding the first takes logarithmic time.
    public func rows(at ranks: Range<Int>) -> [Row] {
        var rows: [Row] = []
        visit(ranks) { rows.append($0) }
        return rows
    }

    /// Passes `rows(at:)` to `body` in order, without collecting them.
    public func visit(_ ranks: Range<Int>, _ body: (Row) -> Void) {
        index.visit(liveRanks: ranks) { body(Row($0)) }
    }

    /// Throws only `KeyspaceError.value`.
    public func value(of row: Row) throws(KeyspaceError) -> ByteSlice {
        try history.value(of: row.version)
    }

    /// Changes a row of this copy alone; nil deletes it.
    public mutating func set(_ key: ByteSlice, to value: ByteSlice?) {
        if let value {
            index.set(key, to: Row(key: key, value: value).version)
        } else {
            index.remove(key)
        }
    }
}

extension Keyspace {
    /// Up to this size, a row's value shares an allocation with its key; by default it is never evicted.
    private static let joinedValueBytesMax = 128

    public var rowTable: RowTable { RowTable(history, at: revision) }

    /// Makes the changes in one revision, which passes even if they change nothing, and compacts.
    ///
    /// What they replace is dropped at once, and a deletion leaves no tombstone. The response has not
    /// `succeeded` if the keyspace has left the base revision.
    mutating func write(_ request: RowWrites) throws(KeyspaceError) -> TxnResponse {
        guard request.base == revision else { return TxnResponse(header: header, succeeded: false) }
        // A key's versions must be dropped oldest first, so any other history goes before the write.
        if compactRevision < revision {
            _ = try compact(CompactionRequest(revision: revision.number))
        }
        sweep(limit: .max)
        var writes = Writes(after: revision, returnsValues: false)
        for (key, value) in request.changes {
            if let value {
                history.replace(with: Self.copy(key, value, at: writes.nextPosition()))
            } else {
                history.dropLiveVersion(of: key)
            }
        }
        revision = revision.next
        _ = try compact(CompactionRequest(revision: revision.number))
        return TxnResponse(header: header, succeeded: true)
    }

    /// A version that does not keep its log entry in memory.
    private static func copy(
        _ key: ByteSlice,
        _ value: ByteSlice,
        at position: ChangePosition
    ) -> KeyVersion {
        guard (1...joinedValueBytesMax).contains(value.count) else {
            return KeyVersion(rowOf: key.compacted, value: value.compacted, at: position)
        }
        var writer = ByteWriter(capacity: key.count + value.count)
        writer.slice(key)
        writer.slice(value)
        let both = writer.slice
        return KeyVersion(
            rowOf: both[0..<key.count],
            value: both[key.count..<both.count],
            at: position
        )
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
