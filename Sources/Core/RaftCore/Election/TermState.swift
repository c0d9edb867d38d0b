internal import MartletModel

/// The current term and vote, and their progress to the disk.
///
/// Invariant: the term never decreases, and a vote does not change within its term.
struct TermState: Sendable {
    private(set) var current: HardState

    /// The state last handed out, whose term and vote are durable once `writeNumber` completes.
    private var written: HardState
    private var writeNumber: UInt64 = 0
    private var isWriteRequired = false

    init(restored: HardState, lastLogTerm: Term) {
        current = restored
        written = restored
        // A snapshot can become durable before its term does. No vote was sent in such a term,
        // because votes are synced first.
        if lastLogTerm > term { enter(lastLogTerm) }
    }

    var term: Term { current.term }
    var votedFor: ReplicaID? { current.votedFor }

    /// Whether no write is needed; the commit index is only a hint and never causes one.
    var isWritten: Bool {
        written.term == current.term && written.votedFor == current.votedFor && !isWriteRequired
    }

    /// Whether the term and vote are on disk, given the number of the last durable write.
    func isDurable(atWrite number: UInt64) -> Bool { isWritten && writeNumber <= number }

    mutating func enter(_ term: Term) {
        precondition(term > current.term, "term \(term) is not above \(current.term)")
        current.term = term
        current.votedFor = nil
    }

    mutating func vote(for candidate: ReplicaID) {
        precondition(votedFor == nil || votedFor == candidate, "a replica votes once per term")
        current.votedFor = candidate
    }

    /// Treats the state as unwritten, so that the messages that depend on it await another write.
    mutating func requireWrite() { isWriteRequired = true }

    /// Returns the state that write `number` must include, if any.
    mutating func take(
        forWrite number: UInt64,
        commitIndex: LogIndex,
        hasEntries: Bool
    ) -> HardState? {
        current.commitIndex = commitIndex
        guard !isWritten || (hasEntries && written != current) else { return nil }
        if !isWritten { writeNumber = number }
        written = current
        isWriteRequired = false
        return current
    }
}
