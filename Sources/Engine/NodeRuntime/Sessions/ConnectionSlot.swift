public import MartletController
public import MartletModel

/// One connection's place among those of its port, first as an unauthenticated one and then as a tenant's.
///
/// A new connection is never rejected for its share, because it may be an admin's. Instead, those that have
/// had time to log in are closed while there are too many of them. The connections of an admin or a sole
/// tenant have no share, and take nothing from one.
public struct ConnectionSlot {
    /// The time in which a client can log in, however many others do not.
    static let loginNanoseconds: UInt64 = 2_000_000_000

    private let budget: SharedBudget
    private let openedAt: Instant
    private var lease: BudgetLease?
    public private(set) var holder: BudgetHolder

    public init(in budget: SharedBudget, under tenancy: Tenancy, at now: Instant) {
        self.init(in: budget, for: tenancy.holder(for: .anonymous), at: now)
    }

    public init(in budget: SharedBudget, for holder: BudgetHolder, at now: Instant) {
        (self.budget, self.holder, openedAt) = (budget, holder, now)
        takeLease()
    }

    /// Moves the connection to a holder's share; false if that is used up.
    public mutating func assign(to holder: BudgetHolder) -> Bool {
        guard holder != self.holder else { return true }
        if case .tenant = holder {
            // Connections that have not logged in are about to be closed, and take nothing from a tenant.
            let used = budget.used - budget.held(by: .unauthenticated)
            let held = budget.held(by: holder)
            guard holder.available(limit: budget.limit, used: used, held: held) > 0 else {
                return false
            }
        }
        self.holder = holder
        takeLease()
        return true
    }

    private mutating func takeLease() {
        let hasShare = holder != .admin && holder != .soleTenant
        lease = hasShare ? BudgetLease(1, of: budget, for: holder) : nil
    }

    /// Whether the connection must be closed to make room for others.
    public func isEvicted(at now: Instant) -> Bool {
        holder == .unauthenticated && now >= openedAt + Self.loginNanoseconds
            && Self.mustEvict(from: budget)
    }

    /// Whether some connections that have not logged in must be closed, once they have had time to.
    public static func mustEvict(from budget: SharedBudget) -> Bool {
        budget.held(by: .unauthenticated) > 0 && budget.available(to: .unauthenticated) < 0
    }
}
