internal import MartletController
internal import Synchronization

/// Tells who pays for a DNS query, from the tenants as the last query found them.
final class QueryHolders: Sendable {
    private let tenancy = Mutex<Tenancy?>(nil)

    func follow(_ current: Tenancy) { tenancy.withLock { $0 = current } }

    /// Names of no tenant have one share together, so that invented names gain nothing.
    func holder(ofTenant name: String?) -> BudgetHolder {
        guard let tenancy = tenancy.withLock({ $0 }) else { return .unauthenticated }
        guard tenancy.dividesBudgets else { return .soleTenant }
        return name.flatMap { tenancy[name: $0] }.map { .tenant($0.id) } ?? .unauthenticated
    }
}
