internal import MartletModel

/// Slows the peer of a link down, by acknowledging its segments later than they arrive.
///
/// The peer stops once its window is full, and what it has queued stays in its own budget.
public final class LinkThrottle {
    /// Keeps the link throttled until it is released.
    public final class Hold {}

    /// One segment is acknowledged in this time, so that the peer neither retransmits nor times out.
    private static let stepNanoseconds: UInt64 = 150_000_000

    private weak var current: Hold?
    private var received: UInt64 = 0
    private var acknowledged: UInt64 = 0
    private var nextStep = Instant.zero

    public func hold() -> Hold {
        let hold = current ?? Hold()
        current = hold
        return hold
    }

    /// The count to report to the peer, of which `count` segments have arrived.
    func acknowledgement(of count: UInt64) -> UInt64 {
        received = count
        if current == nil { acknowledged = count }
        return acknowledged
    }

    /// Returns whether a withheld acknowledgement is due.
    func advance(to now: Instant) -> Bool {
        guard acknowledged < received, current == nil || now >= nextStep else { return false }
        acknowledged += 1
        nextStep = now + Self.stepNanoseconds
        return true
    }
}
