internal import MartletModel

/// Identifies a record of the journal; later records compare greater.
struct RecordPosition: Sendable, Comparable {
    var batch: UInt64

    /// The entry's number among those of its batch.
    var ordinal: Int

    static func < (left: Self, right: Self) -> Bool {
        (left.batch, left.ordinal) < (right.batch, right.ordinal)
    }
}

/// The indexes and terms of a group's log, and where the journal has them, without payloads.
///
/// Its size grows with the number of terms and overwrites, not with the number of entries.
struct LogOutline: Sendable {
    /// Consecutive entries of one term.
    ///
    /// They are the group's first `last - first + 1` entry records from `start` on.
    struct Run: Sendable {
        var first: LogIndex
        var last: LogIndex
        var term: Term
        var start: RecordPosition
    }

    /// Ordered by index and by position, without gaps between indexes.
    private(set) var runs: [Run] = []

    /// Whether the group's next entry record would directly follow the last run.
    private var isRunOpen = false

    var firstIndex: LogIndex? { runs.first?.first }
    var lastIndex: LogIndex? { runs.last?.last }

    func term(at index: LogIndex) -> Term? {
        runs.last { $0.first <= index }.flatMap { index <= $0.last ? $0.term : nil }
    }

    mutating func append(_ entry: JournalEntry, at position: RecordPosition) {
        precondition(lastIndex.map { $0.next == entry.index } ?? true, "a log has no gaps")
        if isRunOpen, runs.last?.term == entry.term {
            runs[runs.count - 1].last = entry.index
        } else {
            precondition(runs.last.map { $0.start < position } ?? true, "records are read in order")
            runs.append(
                Run(first: entry.index, last: entry.index, term: entry.term, start: position)
            )
        }
        isRunOpen = true
    }

    /// Notes an entry record of the group that is not part of its log.
    mutating func skipRecord() { isRunOpen = false }

    /// Removes the entries after `index`.
    mutating func truncate(after index: LogIndex) {
        while let run = runs.last, run.first > index { runs.removeLast() }
        if let run = runs.last, run.last > index { runs[runs.count - 1].last = index }
        isRunOpen = false
    }
}
