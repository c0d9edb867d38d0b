public import MartletModel

/// Reads a range incrementally from an O(1) copy of the keyspace.
///
/// Key order needs constant memory; other orders build a list of positions. The keys and the
/// summary together equal the response of `Keyspace.range`.
public struct RangeCursor: Sendable {
    private enum Source {
        /// A tree scan that resumes at this key.
        case tree(from: ByteSlice)

        /// A sorted result and the index of its next version; versions would keep their values in memory.
        case list([ChangePosition], next: Int)
        case end
    }

    private var keyspace: Keyspace
    private let request: RangeRequest
    private let revision: Revision
    private var source: Source

    /// The number of keys that the limit still allows.
    private var left: Int64

    /// The fields of a range response other than its keys.
    public struct Summary: Sendable, Equatable {
        /// The number of keys in the range, ignoring the limit and filters.
        public var count: Int64 = 0

        /// Whether the limit left keys out.
        public var more = false

        /// The sum of the caller's measure over the returned keys.
        public var measure = 0
    }

    /// Creates a cursor, throwing the same errors as `Keyspace.range`.
    public init(_ request: RangeRequest, in keyspace: Keyspace) throws(KeyspaceError) {
        try Keyspace.check(request)
        revision = try keyspace.revisionToRead(by: request, seeing: keyspace.revision)
        self.keyspace = keyspace
        self.request = request
        left = request.limit > 0 && !request.rangeEnd.isEmpty ? request.limit : .max
        guard request.isInOrderOfKeys || request.rangeEnd.isEmpty else {
            var budget = StepBudget.unlimited
            let selected = try keyspace.select(
                request,
                at: revision,
                seeing: keyspace.revision,
                &budget
            )
            source = .list(selected.versions.map(\.position), next: 0)
            return
        }
        source = request.countOnly ? .end : .tree(from: request.key)
    }

    /// The memory of the list that an order other than by key needs.
    public var listBytes: Int {
        guard case .list(let positions, _) = source else { return 0 }
        return positions.count * MemoryLayout<ChangePosition>.stride
    }

    /// Releases the copy of the keyspace; the cursor must be attached again before it is used.
    public mutating func detach() { keyspace = Keyspace() }

    /// Continues in a later state of the keyspace, which must not have been compacted or replaced.
    public mutating func attach(to keyspace: Keyspace) {
        precondition(
            keyspace.compactRevision <= revision && revision <= keyspace.revision,
            "a cursor's revision must stay readable"
        )
        self.keyspace = keyspace
    }

    /// Passes keys to `body` until it returns false, and returns whether more may remain.
    ///
    /// The cursor is unusable after an error, which is always `KeyspaceError.value`.
    public mutating func next(_ body: (KeyValue) -> Bool) throws(KeyspaceError) -> Bool {
        let (history, keysOnly) = (keyspace.history, request.keysOnly)
        var failure: KeyspaceError?
        let mayHaveMore = advance { version in
            do throws(KeyspaceError) {
                return body(try history.keyValue(of: version, keysOnly: keysOnly))
            } catch {
                failure = error
                return false
            }
        }
        if let failure { throw failure }
        return mayHaveMore
    }

    private mutating func advance(_ body: (KeyVersion) -> Bool) -> Bool {
        switch source {
        case .tree(let lower): walk(from: lower, body)
        case .list(let positions, let next): give(positions, from: next, body)
        case .end: break
        }
        if case .end = source { return false }
        return true
    }

    /// Walks the tree one key ahead, so that the end is detected with the last key.
    private mutating func walk(from lower: ByteSlice, _ body: (KeyVersion) -> Bool) {
        var rest = left
        var isFull = false
        var following: ByteSlice?
        let range = KeyRange(key: lower, rangeEnd: request.rangeEnd)
        var budget = StepBudget.unlimited
        keyspace.visit(range, at: revision, seeing: keyspace.revision, &budget) { version in
            guard request.admits(version) else { return true }
            guard !isFull else {
                following = version.key
                return false
            }
            rest -= 1
            isFull = !body(version)
            return rest > 0
        }
        left = rest
        source = following.map { .tree(from: $0) } ?? .end
    }

    private mutating func give(
        _ positions: [ChangePosition],
        from first: Int,
        _ body: (KeyVersion) -> Bool
    ) {
        var next = first
        while next < positions.count {
            guard let version = keyspace.history.log.value(of: positions[next]) else {
                preconditionFailure("a version of a readable revision is gone")
            }
            next += 1
            if !body(version) { break }
        }
        source = next < positions.count ? .list(positions, next: next) : .end
    }

    /// Returns the response's `count` and `more` fields after `given` keys were returned.
    public func extent(given: Int64) -> (count: Int64, more: Bool) {
        keyspace.extent(of: request, at: revision, given: given)
    }

    /// Scans the remaining keys without advancing the cursor or reading a value.
    ///
    /// `measure` gets each key without its value, and the length of the value that `next` would return.
    public func summary(measuring measure: (KeyValue, _ valueBytes: Int) -> Int) -> Summary {
        var summary = Summary()
        var cursor = self
        var given: Int64 = 0
        _ = cursor.advance { version in
            let valueBytes = request.keysOnly ? 0 : version.value.byteCount
            summary.measure += measure(version.keyValue(with: .empty), valueBytes)
            given += 1
            return true
        }
        (summary.count, summary.more) = extent(given: given)
        return summary
    }
}

extension RangeRequest {
    /// Whether the response is in ascending key order.
    var isInOrderOfKeys: Bool { sortTarget == .key && sortOrder != .descend }

    /// Whether etcd can stream this order: unsorted with any target, or ascending by key.
    public var isOrderStreamed: Bool {
        sortOrder == .none || (sortOrder == .ascend && sortTarget == .key)
    }
}

extension Keyspace {
    /// Returns the response's `count` and `more` fields after `given` keys were returned.
    fileprivate func extent(
        of request: RangeRequest,
        at revision: Revision,
        given: Int64
    ) -> (count: Int64, more: Bool) {
        var budget = StepBudget.unlimited
        let range = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
        let count = count(range, at: revision, seeing: self.revision, &budget)
        guard request.limit > 0, given == request.limit, !request.countOnly,
            !request.rangeEnd.isEmpty
        else { return (count, false) }
        guard request.isFiltered else { return (count, count > given) }
        var admitted: Int64 = 0
        visit(range, at: revision, seeing: self.revision, &budget) { version in
            if request.admits(version) { admitted += 1 }
            return admitted <= given
        }
        return (count, admitted > given)
    }
}
