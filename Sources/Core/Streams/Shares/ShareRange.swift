public import MartletModel

/// Consecutive records that a share group has not finished, all in the same state.
public struct ShareRange: Sendable, Equatable {
    public enum State: Sendable, Equatable {
        /// The records wait for their next delivery.
        case available
        case acquired(ShareLock)

        /// The records are never delivered again, and wait to be written to the dead-letter topic.
        case deadLetter(DeadLetterCause)
    }

    public internal(set) var offsets: Range<Offset>

    /// How often the records have been acquired, including the current lock.
    public internal(set) var deliveryCount: Int16
    public internal(set) var state: State

    init(_ offsets: Range<Offset>, deliveryCount: Int16, state: State) {
        self.offsets = offsets
        self.deliveryCount = deliveryCount
        self.state = state
    }

    public var lock: ShareLock? { if case .acquired(let lock) = state { lock } else { nil } }

    public var deadLetterCause: DeadLetterCause? {
        if case .deadLetter(let cause) = state { cause } else { nil }
    }

    /// Whether the records are available, and have failed so often that they are retried one at a time.
    func isFailing(under rules: ShareRules) -> Bool {
        state == .available && rules.deliveryLimit == nil
            && deliveryCount >= ShareLimits.promptDeliveriesMax
    }

    /// Whether the next fetch may take the records.
    func isOffered(under rules: ShareRules) -> Bool {
        state == .available && !isFailing(under: rules)
    }

    func with(_ state: State) -> ShareRange {
        ShareRange(offsets, deliveryCount: deliveryCount, state: state)
    }

    /// The part within `bounds`, or nil if there is none.
    func clamped(to bounds: Range<Offset>) -> ShareRange? {
        guard offsets.overlaps(bounds) else { return nil }
        return ShareRange(offsets.clamped(to: bounds), deliveryCount: deliveryCount, state: state)
    }

    /// The range after a failed delivery: a release, an expired lock or a closed session.
    var released: ShareRange {
        with(lock?.isLastAttempt == true ? .deadLetter(.deliveryLimitReached) : .available)
    }

    /// The range after a leader change, which is not the records' fault and never uses up their last attempt.
    var returned: ShareRange {
        let count = lock?.isLastAttempt == true ? max(0, deliveryCount - 1) : deliveryCount
        return ShareRange(offsets, deliveryCount: count, state: .available)
    }
}

/// A member's exclusive right to acknowledge records.
public struct ShareLock: Sendable, Equatable {
    public let member: ByteSlice
    public internal(set) var deadline: GroupTime

    /// Whether this delivery has reached the group's delivery count limit.
    let isLastAttempt: Bool
}

public enum DeadLetterCause: Sendable, Equatable {
    case rejected
    case deliveryLimitReached
}

extension [ShareRange] {
    /// Appends a range, merging it with the last one if they are adjacent and alike.
    mutating func appendMerging(_ range: ShareRange?) {
        guard let range else { return }
        guard let last, last.offsets.upperBound == range.offsets.lowerBound,
            last.deliveryCount == range.deliveryCount, last.state == range.state
        else { return append(range) }
        self[count - 1].offsets = last.offsets.lowerBound..<range.offsets.upperBound
    }

    /// Replaces each piece that one of the sorted, disjoint `parts` covers; a nil replacement removes it.
    func replacing<Part>(
        _ parts: [Part],
        at offsets: (Part) -> Range<Offset>,
        with replacement: (ShareRange, Part) -> ShareRange?
    ) -> [ShareRange] {
        var result: [ShareRange] = []
        result.reserveCapacity(count + 2)
        var parts = parts[...]
        for range in self {
            var next = range.offsets.lowerBound
            let end = range.offsets.upperBound
            while let part = parts.first, offsets(part).lowerBound < end {
                let covered = offsets(part)
                if let piece = range.clamped(to: covered) {
                    result.appendMerging(range.clamped(to: next..<piece.offsets.lowerBound))
                    result.appendMerging(replacement(piece, part))
                    next = piece.offsets.upperBound
                }
                guard covered.upperBound <= end else { break }
                parts.removeFirst()
            }
            result.appendMerging(range.clamped(to: next..<end))
        }
        // A copy drops the spare capacity, which no budget counts.
        return result.count + 4 < count / 2 ? result.map { $0 } : result
    }
}
