internal import MartletBytes
internal import MartletModel

/// A node's one unacknowledged submission to a log, and when to send it.
struct Outbox {
    private(set) var pending: Submission?
    private var lastID: SubmissionID
    private var lastSend: (leader: NodeID, at: Instant)?

    init(boot: UInt64) { lastID = SubmissionID(boot: boot, number: 0) }

    /// Starts the next submission, unless there are no records; the previous one must be acknowledged.
    mutating func fill(with records: [ByteSlice]) {
        precondition(pending == nil, "a submission is still unacknowledged")
        guard !records.isEmpty else { return }
        lastID.number += 1
        pending = Submission(id: lastID, records: records)
        lastSend = nil
    }

    /// Returns the submission if it is new, the leader has changed, or an acknowledgement is overdue.
    mutating func submissionDue(for leader: NodeID, at now: Instant) -> Submission? {
        guard let pending else { return nil }
        if let lastSend, lastSend.leader == leader, now < lastSend.at + Limits.resendNanoseconds {
            return nil
        }
        lastSend = (leader, now)
        return pending
    }

    mutating func acknowledge(_ id: SubmissionID) { if pending?.id == id { pending = nil } }
}
