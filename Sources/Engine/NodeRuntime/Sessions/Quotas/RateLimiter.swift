internal import MartletModel
internal import Synchronization

/// A token bucket that several threads share without a lock (the generic cell rate algorithm).
///
/// A request is let through while the bucket is not in debt, whatever its size, so a large one is never
/// starved; its debt delays the following ones.
struct RateLimiter: ~Copyable, Sendable {
    /// Unused capacity accumulates for this long.
    static let burstNanoseconds: UInt64 = 1_000_000_000

    /// The most debt that is remembered, so that a tiny quota cannot lock a client out for days.
    static let debtNanosecondsMax: UInt64 = 300_000_000_000

    /// When the bucket will be full again.
    private let fullAt = Atomic<UInt64>(0)

    /// The time until the debt is repaid; zero if there is none.
    func delay(at now: Instant) -> UInt64 {
        let (fullAt, limit) = (fullAt.load(ordering: .relaxed), now.number + Self.burstNanoseconds)
        return fullAt > limit ? fullAt - limit : 0
    }

    func charge(_ amount: Int, perSecond rate: UInt64, at now: Instant) {
        let cost = UInt64(min(Double(amount) * 1e9 / Double(rate), Double(Self.debtNanosecondsMax)))
        let latest = now.number + Self.burstNanoseconds + Self.debtNanosecondsMax
        var current = fullAt.load(ordering: .relaxed)
        while true {
            let (isExchanged, found) = fullAt.weakCompareExchange(
                expected: current,
                desired: min(max(current, now.number) + cost, latest),
                ordering: .relaxed
            )
            if isExchanged { return }
            current = found
        }
    }

    func reset() { fullAt.store(0, ordering: .relaxed) }
}
