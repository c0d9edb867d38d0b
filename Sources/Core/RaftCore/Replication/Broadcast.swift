internal import MartletModel

/// Collects a leader's outgoing messages for one `Ready`.
struct Broadcast: Sendable {
    let source: ReplicaID
    let term: Term
    let commitIndex: LogIndex
    let appendBytesMax: Int
    let tellsCommits: Bool

    /// Appends whose first entry is at or before this index request a receipt.
    var receiptIndex = LogIndex.zero

    /// The last entry that may be sent.
    var lastIndex = LogIndex.zero
    var messages: [Message]

    /// The most recent batch, shared by followers with the same next index.
    private var batch = EntryBatch(first: .zero)

    init(
        source: ReplicaID,
        term: Term,
        commitIndex: LogIndex,
        settings: RaftSettings,
        messages: [Message]
    ) {
        self.source = source
        self.term = term
        self.commitIndex = commitIndex
        appendBytesMax = settings.appendBytesMax
        tellsCommits = settings.tellsCommitsAtOnce
        self.messages = messages
    }

    mutating func send(_ body: Message.Body, to target: ReplicaID) {
        messages.append(Message(source: source, target: target, term: term, body: body))
    }

    /// Entries from `first` on, as many as one append may carry.
    mutating func entries(from first: LogIndex, of log: RaftLog) -> EntryBatch {
        if batch.first != first || batch.entries.isEmpty {
            batch = log.batch(from: first, through: lastIndex, upTo: appendBytesMax)
        }
        return batch
    }

    /// Returns the unwritten entries, reusing the batch just sent if it is the same.
    func unwritten(of log: RaftLog) -> [Entry] {
        let first = log.writtenIndex.next
        if batch.first == first, batch.entries.last?.index == log.lastIndex { return batch.entries }
        return log.entries(from: first, through: log.lastIndex)
    }
}
