internal import MartletModel

/// Decides when the holder of a forwarded keep-alive stream has taken too long to answer.
struct RenewalTimer {
    private static let doublingsMax = 4

    /// Since when a renewal has been outstanding without any response.
    private var waitingSince: Instant?
    private var doublings = 0

    mutating func resetBackoff() { doublings = 0 }

    /// Called at every tick; each expiry doubles the timeout, so that a slow cluster gets to answer.
    mutating func hasExpired(isWaiting: Bool, at now: Instant, timeoutNanoseconds: UInt64) -> Bool {
        waitingSince = isWaiting ? waitingSince ?? now : nil
        guard let since = waitingSince, now >= since + (timeoutNanoseconds << doublings) else {
            return false
        }
        (waitingSince, doublings) = (nil, min(doublings + 1, Self.doublingsMax))
        return true
    }
}
