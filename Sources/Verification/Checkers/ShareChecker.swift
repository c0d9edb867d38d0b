public import MartletModel

/// Checks one share group in one partition, from what its members and its dead-letter topic have seen.
///
/// The group must have a dead-letter topic, or no limit and no rejections, so that every record has a visible end.
public struct ShareChecker: Sendable {
    /// A member's final decision about a record.
    public enum Verdict: Sendable {
        case accept
        case reject
    }

    /// What is known of one offset.
    private struct Fate {
        /// The verdicts that were sent and not refused, which may have taken effect.
        var possibleAccepts = 0
        var possibleRejects = 0
        var confirmation: (verdict: Verdict, time: UInt64)?
        var isDeadLetter = false
    }

    private let name: String
    private let deliveryLimit: Int16
    private var fates: [Offset: Fate] = [:]

    public init(name: String, deliveryLimit: Int16) {
        self.name = name
        self.deliveryLimit = deliveryLimit
    }

    /// A member has received a record, in response to a request that it sent at `requestTime`.
    public func delivered(_ offset: Offset, count: Int16, requestTime: UInt64) throws(Violation) {
        guard (1...deliveryLimit).contains(count) else {
            throw Violation(
                .shareRedelivery,
                "\(place(offset)) has delivery count \(count), and the limit is \(deliveryLimit)"
            )
        }
        guard let confirmation = fates[offset]?.confirmation, confirmation.time <= requestTime
        else {
            return
        }
        throw Violation(
            .shareRedelivery,
            "\(place(offset)) is delivered again after its \(confirmation.verdict) was confirmed"
        )
    }

    /// A member sends a verdict; unless it is `refused`, it may take effect.
    public mutating func sent(_ verdict: Verdict, on offset: Offset) { add(1, to: verdict, offset) }

    /// The verdict has certainly had no effect.
    public mutating func refused(_ verdict: Verdict, on offset: Offset) {
        add(-1, to: verdict, offset)
    }

    public mutating func confirmed(
        _ verdict: Verdict,
        on offset: Offset,
        at time: UInt64
    ) throws(Violation) {
        guard fates[offset]?.confirmation == nil else {
            throw Violation(.shareRedelivery, "two verdicts on \(place(offset)) were confirmed")
        }
        fates[offset, default: Fate()].confirmation = (verdict, time)
    }

    /// The dead-letter topic has a letter for the offset; it may have several.
    public mutating func deadLettered(_ offset: Offset, isRejected: Bool) throws(Violation) {
        let fate = fates[offset] ?? Fate()
        guard fate.confirmation?.verdict != .accept, !isRejected || fate.possibleRejects > 0 else {
            throw Violation(.shareDurability, "\(place(offset)) is a dead letter without a cause")
        }
        fates[offset, default: Fate()].isDeadLetter = true
    }

    /// Checks an offset that the group will never deliver again, after all dead letters have been reported.
    ///
    /// `isExcused` means that the record was aborted, deleted or compacted away.
    public func checkFinished(_ offset: Offset, isExcused: Bool) throws(Violation) {
        let fate = fates[offset] ?? Fate()
        guard !fate.isDeadLetter else { return }
        guard fate.confirmation?.verdict != .reject else {
            throw Violation(
                .shareDurability,
                "\(place(offset)) was rejected, and has no dead letter"
            )
        }
        guard isExcused || fate.possibleAccepts > 0 else {
            throw Violation(
                .shareDurability,
                "\(place(offset)) is lost: nobody accepted it, and it has no dead letter"
            )
        }
    }

    private mutating func add(_ change: Int, to verdict: Verdict, _ offset: Offset) {
        switch verdict {
        case .accept: fates[offset, default: Fate()].possibleAccepts += change
        case .reject: fates[offset, default: Fate()].possibleRejects += change
        }
    }

    private func place(_ offset: Offset) -> String { "offset \(offset) of \(name)" }
}
