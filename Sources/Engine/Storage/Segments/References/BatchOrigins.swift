public import MartletModel

/// The log entries that carried a partition's large, unflushed batches.
public struct BatchOrigins: Sendable {
    private var entries: [Offset: JournalEntryID] = [:]

    public init() {}

    /// Records that the entry's payload ends with the batch that was appended at `offset`.
    public mutating func add(_ offset: Offset, group: GroupID, index: LogIndex, term: Term) {
        entries[offset] = JournalEntryID(group: group, index: index, term: term)
    }

    public mutating func forget(before offset: Offset) {
        entries = entries.filter { $0.key >= offset }
    }

    subscript(offset: Offset) -> JournalEntryID? { entries[offset] }
}
