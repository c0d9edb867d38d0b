internal import DequeModule
internal import MartletModel

/// A node's unacknowledged submissions to a log, and when to send the first.
struct Outbox {
    private var queue: Deque<Submission> = []
    private var lastID: SubmissionID
    private var lastSend: (leader: NodeID, at: Instant)?

    init(boot: UInt64) { lastID = SubmissionID(boot: boot, number: 0) }

    var pending: Submission? { queue.first }
    var recordCount: Int { queue.reduce(0) { $0 + $1.records.count } }

    /// Adds a submission and returns its ID, unless there are no records.
    @discardableResult
    mutating func fill(with records: [ByteSlice]) -> SubmissionID? {
        guard !records.isEmpty else { return nil }
        lastID.number += 1
        queue.append(Submission(id: lastID, records: records))
        return lastID
    }

    /// Takes over the submissions of earlier boots, which the log ignores once it has one of this boot.
    mutating func resume(_ submissions: [Submission]) {
        precondition(lastID.number == 0, "a submission of this boot came first")
        queue = Deque(submissions)
    }

    /// Returns the submission if it is new, the leader has changed, or an acknowledgement is overdue.
    mutating func submissionDue(for leader: NodeID, at now: Instant) -> Submission? {
        guard let pending else { return nil }
        if let lastSend, lastSend.leader == leader,
            now < lastSend.at + MeteringLimits.resendNanoseconds
        {
            return nil
        }
        lastSend = (leader, now)
        return pending
    }

    mutating func acknowledge(_ id: SubmissionID) {
        guard pending?.id == id else { return }
        queue.removeFirst()
        lastSend = nil
    }
}
