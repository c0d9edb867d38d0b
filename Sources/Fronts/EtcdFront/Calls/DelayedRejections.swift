internal import DequeModule
internal import MartletModel

/// Unary calls that an overloaded shard has shed, and whose clients are told so only after a pause.
///
/// A rejection costs about a third of a put. Clients that retry at once would fill the shard with rejections;
/// the pause limits them to their calls in flight per second.
struct DelayedRejections {
    static let delayNanoseconds: UInt64 = 1_000_000_000
    private static let callsMax = 100_000

    private var waiting: Deque<(due: Instant, call: Call)> = []

    /// Returns false if too many wait, so that the caller must reject the call now.
    mutating func add(_ call: Call, at now: Instant) -> Bool {
        guard waiting.count < Self.callsMax else { return false }
        waiting.append((now + Self.delayNanoseconds, call))
        return true
    }

    /// The call may have ended meanwhile.
    mutating func takeDue(at now: Instant) -> Call? {
        guard let first = waiting.first, first.due <= now else { return nil }
        return waiting.removeFirst().call
    }
}
