internal import MartletAPIKit
internal import MartletController
internal import Synchronization

/// Bounds the queries that a node runs at once; one tenant may have half of them, rounded up.
final class QuerySlots: Sendable {
    private let count: Int
    private let running = Mutex<[TenantID]>([])

    init(count: Int) { self.count = count }

    func run<Value>(for caller: Caller, _ body: () async throws -> Value) async throws -> Value {
        guard count > 0 else {
            throw APIError(
                .forbidden,
                "this node runs no queries (--admin-api-queries 0): use 'martlet query'"
            )
        }
        let tenant = caller.identity.tenant
        let isAdmitted = running.withLock { running in
            guard running.count < count, running.count(where: { $0 == tenant }) * 2 < count else {
                return false
            }
            running.append(tenant)
            return true
        }
        guard isAdmitted else {
            throw APIError(.throttled, "the node is running other queries: try again in a moment")
        }
        defer {
            running.withLock { running in
                if let index = running.firstIndex(of: tenant) { running.remove(at: index) }
            }
        }
        return try await body()
    }
}
