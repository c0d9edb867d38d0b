internal import MartletModel

/// The revision that a command is about to write, and how many changes it has made.
struct Writes: Sendable {
    private let before: Revision
    private(set) var count: Int64 = 0

    /// Whether keys and values are copied out of the request's buffer.
    var isCopyingBytes = false

    /// False if nobody waits for the response, which then has no ranges or previous values.
    let returnsValues: Bool

    init(after revision: Revision, returnsValues: Bool) {
        before = revision
        self.returnsValues = returnsValues
    }

    /// The revision that reads within the transaction see and report.
    var visibleRevision: Revision { count == 0 ? before : before.next }

    mutating func nextPosition() -> ChangePosition {
        defer { count += 1 }
        return ChangePosition(revision: before.next, sub: count)
    }
}
