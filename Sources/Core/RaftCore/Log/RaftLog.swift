internal import MartletModel

/// The in-memory log since the last compaction, and its persistence progress.
///
/// Entries through `durableIndex` are synced, entries through `writtenIndex` have been handed out
/// in a `Persist`, and the rest await the next one.
///
/// Invariant: `baseIndex ≤ durableIndex ≤ writtenIndex ≤ lastIndex`, and terms never decrease.
struct RaftLog: Sendable {
    /// The log is `storage[head...]`; earlier elements are placeholders that are removed in bulk.
    private var storage: [Entry]
    private var head = 0

    /// The index of the last compacted entry, whose term is kept for the consistency check.
    private(set) var baseIndex: LogIndex
    private(set) var baseTerm: Term

    private(set) var durableIndex: LogIndex
    private(set) var writtenIndex: LogIndex
    private(set) var writes = WritesInFlight()

    /// The sum of the entries' payloads.
    private(set) var payloadBytes = 0

    /// Creates a log from durable `entries`, which must be contiguous from `baseIndex + 1`.
    init(baseIndex: LogIndex, baseTerm: Term, entries: [Entry]) {
        var last = (index: baseIndex, term: baseTerm)
        for entry in entries {
            precondition(
                entry.index == last.index.next && entry.term >= last.term,
                "entry \(entry.index) of term \(entry.term) cannot follow \(last)"
            )
            last = (entry.index, entry.term)
            payloadBytes += entry.payload.count
        }
        self.baseIndex = baseIndex
        self.baseTerm = baseTerm
        storage = entries
        durableIndex = last.index
        writtenIndex = last.index
    }

    var count: Int { storage.count - head }
    var firstIndex: LogIndex { baseIndex.next }
    var lastIndex: LogIndex { baseIndex + count }
    var lastTerm: Term { count > 0 ? storage[storage.count - 1].term : baseTerm }
    var hasUnwritten: Bool { writtenIndex < lastIndex }

    /// Returns the term at `index`, or nil outside `baseIndex...lastIndex`.
    func term(at index: LogIndex) -> Term? {
        guard index > baseIndex else { return index == baseIndex ? baseTerm : nil }
        guard index <= lastIndex else { return nil }
        return storage[position(of: index)].term
    }

    private func position(of index: LogIndex) -> Int { head + (index - baseIndex) - 1 }

    /// Whether a log with this last entry is at least as up to date as this one (Raft §5.4.1).
    func isCovered(byLastIndex index: LogIndex, lastTerm term: Term) -> Bool {
        term > lastTerm || (term == lastTerm && index >= lastIndex)
    }
}

// Appending, truncation and compaction.
extension RaftLog {
    mutating func append(_ entry: Entry) {
        precondition(
            entry.index == lastIndex.next && entry.term >= lastTerm,
            "entry \(entry.index) of term \(entry.term) cannot follow \(lastIndex), \(lastTerm)"
        )
        storage.append(entry)
        payloadBytes += entry.payload.count
    }

    /// Removes the entries from `index` on, which must be above `baseIndex`.
    ///
    /// They may remain on disk until they are overwritten.
    mutating func truncate(from index: LogIndex) {
        precondition(index > baseIndex, "entries up to \(baseIndex) are committed")
        guard index <= lastIndex else { return }
        for entry in storage[position(of: index)...] { payloadBytes -= entry.payload.count }
        storage.removeSubrange(position(of: index)...)
        durableIndex = min(durableIndex, index.previous)
        writtenIndex = min(writtenIndex, index.previous)
        writes.truncate(to: index.previous)
    }

    /// Discards the entries through `index`, in amortized constant time per entry.
    mutating func compact(to index: LogIndex) {
        guard index > baseIndex, let term = term(at: index) else { return }
        let newHead = position(of: index) + 1
        for entry in storage[head..<newHead] { payloadBytes -= entry.payload.count }
        if newHead * 2 >= storage.count {
            // A new array, or every group would keep the capacity of its longest log.
            storage = Array(storage[newHead...])
            head = 0
        } else {
            // Free the payloads now and the array elements later.
            let emptied = Entry(index: .zero, term: .zero, kind: .empty, payload: .empty)
            for position in head..<newHead { storage[position] = emptied }
            head = newHead
        }
        baseIndex = index
        baseTerm = term
        durableIndex = max(durableIndex, index)
        writtenIndex = max(writtenIndex, index)
    }

    /// Empties the log after a snapshot that conflicts with it or lies beyond its end.
    mutating func reset(toIndex index: LogIndex, term: Term) {
        storage = []
        payloadBytes = 0
        head = 0
        baseIndex = index
        baseTerm = term
        durableIndex = index
        writtenIndex = index
        writes.truncate(to: index)
    }
}

// Reading.
extension RaftLog {
    /// Returns the entries from `first` through `last`; a nonempty range must lie within the log.
    func entries(from first: LogIndex, through last: LogIndex) -> [Entry] {
        guard first <= last else { return [] }
        return Array(storage[position(of: first)...position(of: last)])
    }

    /// Returns the longest prefix of the range that fits `byteCount`, but at least one entry.
    ///
    /// The batch is empty if the range is empty or not within the log.
    func batch(from first: LogIndex, through last: LogIndex, upTo byteCount: Int) -> EntryBatch {
        guard first > baseIndex, first <= last, last <= lastIndex else {
            return EntryBatch(first: first)
        }
        let start = position(of: first)
        var end = start + 1
        var weight = storage[start].weight
        let limit = position(of: last)
        while end <= limit, weight + storage[end].weight <= byteCount {
            weight += storage[end].weight
            end += 1
        }
        return EntryBatch(first: first, entries: Array(storage[start..<end]), weight: weight)
    }

    /// Returns the total weight in bytes of a range, which must be empty or lie within the log.
    func weight(from first: LogIndex, through last: LogIndex) -> Int {
        guard first <= last else { return 0 }
        return storage[position(of: first)...position(of: last)].reduce(0) { $0 + $1.weight }
    }

    /// Returns the lowest index after which the entries through `last` weigh at most `byteCount`.
    func index(before last: LogIndex, weighing byteCount: Int) -> LogIndex {
        var index = last
        var rest = byteCount
        while index > baseIndex {
            rest -= storage[position(of: index)].weight
            guard rest >= 0 else { break }
            index = index.previous
        }
        return index
    }

    /// Returns the length of the prefix of `entries` that the log already contains.
    func agreeingCount(of entries: ArraySlice<Entry>) -> Int {
        var count = 0
        for entry in entries {
            guard term(at: entry.index) == entry.term else { break }
            count += 1
        }
        return count
    }

    /// Returns the reply to a mismatched append, with a hint that skips whole terms (thesis §3.5).
    func rejection(of append: AppendEntries) -> AppendReply {
        let previous = append.previousIndex
        let hint = lastPossibleAgreement(at: min(previous, lastIndex), term: append.previousTerm)
        return .rejected(previousIndex: previous, hintIndex: hint.index, hintTerm: hint.term)
    }

    /// The last entry at or before `index` whose term is not above `term`.
    ///
    /// A log that has `term` at `index` cannot match this one at any later entry. This is the
    /// conflict hint of thesis §3.5 (`findConflictByTerm` in etcd-io/raft). Terms never decrease,
    /// which allows a binary search.
    func lastPossibleAgreement(
        at index: LogIndex,
        term: Term
    ) -> (index: LogIndex, term: Term) {
        guard index >= baseIndex, baseTerm <= term else {
            return (min(index, baseIndex.previous), .zero)
        }
        var low = head - 1
        var high = position(of: min(index, lastIndex))
        while low < high {
            let middle = high - (high - low) / 2
            if storage[middle].term <= term { low = middle } else { high = middle - 1 }
        }
        guard low >= head else { return (baseIndex, baseTerm) }
        return (storage[low].index, storage[low].term)
    }
}

// Persistence.
extension RaftLog {
    /// Marks all entries as written and returns the write's number; the caller takes them first.
    mutating func beginWrite() -> UInt64 {
        precondition(
            baseIndex <= writtenIndex && writtenIndex <= lastIndex,
            "the written index must lie within the log"
        )
        writtenIndex = lastIndex
        return writes.begin(covering: lastIndex)
    }

    /// Records that all writes through `number` are durable, ignoring stale or unknown numbers.
    mutating func completeWrite(_ number: UInt64) {
        guard let covered = writes.complete(number) else { return }
        precondition(covered <= writtenIndex, "a write cannot cover unwritten entries")
        durableIndex = max(durableIndex, covered)
    }
}

extension Raft {
    /// The entries in memory, including those that the snapshot covers; it takes constant time.
    public var logSize: (entryCount: Int, payloadBytes: Int) { (log.count, log.payloadBytes) }
}

extension Entry {
    /// The size in bytes that the entry counts against limits.
    var weight: Int { payload.count + Limits.entryOverheadBytes }
}
