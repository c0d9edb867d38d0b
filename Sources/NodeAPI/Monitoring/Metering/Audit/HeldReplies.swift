internal import DequeModule

/// The replies that wait for changes which the audit topic does not have yet.
///
/// Changes are written in the order in which they are added, so a count tells which ones are safe.
struct HeldReplies {
    private var records: Deque<AuditRecord> = []
    private var replies: Deque<(mark: UInt64, send: () -> Void)> = []

    /// The changes that were added, and how many of the first of them the topic has.
    private var addedCount: UInt64 = 0
    private var writtenCount: UInt64 = 0

    mutating func add(_ record: AuditRecord) {
        records.append(record)
        addedCount += 1
    }

    /// Holds a reply until the changes that were added before it are safe.
    mutating func hold(_ reply: @escaping () -> Void) { replies.append((addedCount, reply)) }

    mutating func noteWritten(_ count: Int) {
        writtenCount += UInt64(count)
        records.removeFirst(max(0, records.count - Int(addedCount - writtenCount)))
    }

    /// Ends the wait for all but the latest changes, because the cluster's metadata has them.
    mutating func noteParked(allBut count: Int) {
        records.removeFirst(max(0, records.count - count))
    }

    /// Returns the changes for the caller to record elsewhere; no reply waits for them afterwards.
    mutating func abandon() -> [AuditRecord] {
        defer { records.removeAll() }
        return Array(records)
    }

    /// Removes the replies that may be sent.
    mutating func takeReplies() -> [() -> Void] {
        var ready: [() -> Void] = []
        while let first = replies.first, first.mark <= addedCount - UInt64(records.count) {
            ready.append(replies.removeFirst().send)
        }
        return ready
    }
}
