internal import MartletController
internal import MartletOperations
internal import Synchronization

/// Bounds the queries that a node runs at once; one tenant may have half of them, rounded up.
///
/// The rule of other budgets would deny a second tenant the second of two slots. Cluster admins have one more.
final class QuerySlots: Sendable {
    private let count: Int
    private let running = Mutex<[BudgetHolder]>([])

    init(count: Int) { self.count = count }

    func run<Value>(for caller: Caller, _ body: () async throws -> Value) async throws -> Value {
        guard count > 0 else {
            throw APIError(
                .forbidden,
                "this node runs no queries (--admin-api-queries 0): use 'martlet query SQL'"
            )
        }
        let tenant = BudgetHolder.tenant(caller.identity.tenant)
        let isAdmin =
            caller.metadata.tenancy.requiresAuthentication && caller.permissions.isClusterAdmin
        let holder = running.withLock { running -> BudgetHolder? in
            let used = running.count(where: { $0 != .admin })
            let held = running.count(where: { $0 == tenant })
            let fits = used < count && held * 2 < count
            guard fits || isAdmin && !running.contains(.admin) else { return nil }
            running.append(fits ? tenant : .admin)
            return running.last
        }
        guard let holder else {
            throw APIError(.throttled, "the node is running other queries: try again in a moment")
        }
        defer {
            running.withLock { running in
                if let index = running.firstIndex(of: holder) { running.remove(at: index) }
            }
        }
        return try await body()
    }
}
