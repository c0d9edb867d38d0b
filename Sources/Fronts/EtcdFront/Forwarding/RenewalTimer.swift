internal import MartletModel

/// Decides when the holder of a forwarded keep-alive stream has taken too long to answer.
struct RenewalTimer {
    private static let doublingsMax = 4

    /// Since when a renewal has been outstanding without any response.
    private var waitingSince: Instant?
    private var doublings = 0

    /// Like `waitingSince`, but across changes of the holder.
    private var unansweredSince: Instant?

    /// The latest term whose leader was sent the outstanding renewals.
    private var triedTerm = Term.zero

    /// A quarter of the stream's shortest TTL, which leaves time for a second attempt.
    private var firstTimeoutMax = UInt64.max

    mutating func resetBackoff() { doublings = 0 }

    mutating func noteResponse(ttlSeconds: Int64) {
        (waitingSince, unansweredSince, doublings, triedTerm) = (nil, nil, 0, .zero)
        guard ttlSeconds > 0 else { return }
        firstTimeoutMax = min(firstTimeoutMax, UInt64(UInt32(clamping: ttlSeconds)) * 250_000_000)
    }

    /// Returns true once per term, when renewals have been unanswered for `delayNanoseconds`.
    mutating func isLeaderDue(in term: Term, at now: Instant, delayNanoseconds: UInt64) -> Bool {
        guard term > triedTerm, let since = unansweredSince, now >= since + delayNanoseconds else {
            return false
        }
        triedTerm = term
        return true
    }

    /// Gives the next holder a full timeout.
    mutating func restart() { waitingSince = nil }

    /// Called at every tick; each expiry doubles the timeout, so that a slow cluster gets to answer.
    mutating func hasExpired(isWaiting: Bool, at now: Instant, timeoutNanoseconds: UInt64) -> Bool {
        waitingSince = isWaiting ? waitingSince ?? now : nil
        unansweredSince = isWaiting ? unansweredSince ?? now : nil
        let timeout = min(timeoutNanoseconds, firstTimeoutMax) << doublings
        guard let since = waitingSince, now >= since + timeout else { return false }
        (waitingSince, doublings) = (nil, min(doublings + 1, Self.doublingsMax))
        return true
    }
}
