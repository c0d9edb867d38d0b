public import MartletController
public import MartletModel

/// Limits each tenant's costly commands to half of the time, since they hold the store's lock and a shard.
public struct TimeShares: Sendable {
    /// Shorter work is not recorded; the shard's load shedding covers it.
    public static let costlyNanoseconds: UInt64 = 2_000_000

    private static let burstNanoseconds: UInt64 = 100_000_000

    /// The longest pause, which is well below the time for which a command waits.
    private static let pauseNanosecondsMax: UInt64 = 2_000_000_000

    private var debts: [TenantID: (chargedUntil: Instant, paidAt: Instant)] = [:]

    public init() {}

    public func mustWait(_ tenant: TenantID, at now: Instant) -> Bool {
        guard !debts.isEmpty, let debt = debts[tenant] else { return false }
        return debt.paidAt > now + Self.burstNanoseconds
    }

    public mutating func remove(_ tenant: TenantID) { debts[tenant] = nil }

    /// Records work; time that has already been charged to the tenant is not counted again.
    public mutating func charge(_ tenant: TenantID, from start: Instant, to end: Instant) {
        let debt = debts[tenant] ?? (chargedUntil: start, paidAt: start)
        let start = max(start, debt.chargedUntil)
        guard end > start else { return }
        let paidAt = max(debt.paidAt, start) + 2 * (end.number - start.number)
        debts[tenant] = (end, min(paidAt, end + Self.pauseNanosecondsMax))
    }
}
