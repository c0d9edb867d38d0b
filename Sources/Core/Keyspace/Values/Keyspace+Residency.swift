public import MartletModel

// Which values are in memory is local to a replica, and never changes the result of a request.
extension Keyspace {
    /// Nil until `KeyspaceCommand.useValueFiles` is applied.
    public var valueLayout: ValueLayout? { history.residency.layout }

    /// The keyspace, and then the content of its unfinished import, which has a history of its own.
    public var histories: [Keyspace] {
        guard case .running(let pending) = importState else { return [self] }
        var content = pending.content
        content.history.source = history.source
        return [self, content]
    }

    /// The bytes of the values in memory that can be evicted once they are in files, an import's included.
    public var cachedByteCount: Int { sum { $0.history.residency.cachedBytes } }

    /// The part of `cachedByteCount` that `evictOldest` has yet to pass; the rest was admitted again.
    public var writtenByteCount: Int { sum { $0.history.residency.writtenBytes } }

    /// The bytes of the values that are only in files, an import's included.
    public var evictedByteCount: Int { sum { $0.history.residency.evictedBytes } }

    /// About how much memory no eviction can free, an import's included.
    public var indexByteCount: Int {
        sum { $0.history.byteCount + $0.leaseTable.byteCount } - cachedByteCount - evictedByteCount
    }

    /// Returns a copy that reads its evicted values from `source`, for a thread that may block.
    public func reading(from source: (any ValueSource)?) -> Keyspace {
        var copy = self
        copy.history.source = source
        return copy
    }

    /// Evicts the oldest values before `end`, all of which must be in durable files.
    ///
    /// It stops after `byteCount` bytes or `stepsMax` versions, and returns whether it has reached `end`.
    public mutating func evictOldest(
        of id: HistoryID,
        before end: ChangePosition,
        byteCount: Int,
        stepsMax: Int
    ) -> Bool {
        modifyHistory(id) {
            $0.evictOldest(before: end, byteCount: byteCount, stepsMax: stepsMax)
        } ?? true
    }

    /// Like `evictOldest`, for the values that the versions before `end` have overwritten or deleted.
    public mutating func evictSuperseded(
        before end: ChangePosition,
        byteCount: Int,
        stepsMax: Int
    ) -> Bool {
        history.evictSuperseded(before: end, byteCount: byteCount, stepsMax: stepsMax)
    }

    /// Whether a value of the keyspace itself, not of its import, is in memory.
    public func isResident(_ handle: ValueHandle) -> Bool {
        valueLayout?.history == handle.history
            && history.log.value(of: handle.position)?.value.isResident == true
    }

    /// Keeps a value that was read in memory until `evict`; false if its version is gone or has it.
    public mutating func admit(_ value: ByteSlice, as handle: ValueHandle) -> Bool {
        precondition(value.count == handle.digest.byteCount, "a value does not match its handle")
        return modifyHistory(handle.history) { history in
            guard let version = history.log.value(of: handle.position),
                case .evicted(handle.digest) = version.value
            else { return false }
            history.replaceValue(of: version, with: .resident(value.compacted))
            return true
        } ?? false
    }

    /// Reverses `admit`, unless the version is gone.
    public mutating func evict(_ handle: ValueHandle) {
        modifyHistory(handle.history) { history in
            guard let version = history.log.value(of: handle.position), version.value.isResident
            else { return }
            history.replaceValue(of: version, with: .evicted(handle.digest))
        }
    }

    /// Takes the layout of a replica's snapshot, before its index records.
    public mutating func restore(_ layout: ValueLayout) { history.adopt(layout) }

    /// Only the first such command has an effect.
    mutating func useValueFiles(_ layout: ValueLayout) -> KeyspaceResponse {
        guard valueLayout == nil else { return .none }
        history.adopt(layout)
        assignLayoutToImport()
        return .none
    }

    mutating func assignLayoutToImport() {
        guard case .running = importState, let layout = history.residency.layout?.beginImport()
        else { return }
        modifyImport { $0.history.adopt(layout) }
    }

    private func sum(_ measure: (Keyspace) -> Int) -> Int {
        guard case .running(let pending) = importState else { return measure(self) }
        return measure(self) + measure(pending.content)
    }

    private mutating func modifyHistory<Value>(
        _ id: HistoryID,
        _ body: (inout KeyHistory) -> Value
    ) -> Value? {
        if valueLayout?.history == id { return body(&history) }
        var value: Value?
        modifyImport { if $0.valueLayout?.history == id { value = body(&$0.history) } }
        return value
    }

    private mutating func modifyImport(_ body: (inout Keyspace) -> Void) {
        guard case .running(var pending) = importState else { return }
        // A second reference would make the trees copy what changes.
        importState = nil
        body(&pending.content)
        importState = .running(pending)
    }
}
