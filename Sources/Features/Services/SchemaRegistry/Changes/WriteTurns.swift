internal import DequeModule
internal import MartletController

/// Lets one request of each tenant commit at a time, so that a node's requests do not undo each other's plans.
///
/// The HTTP port's limit on requests in progress bounds the queues.
actor WriteTurns {
    /// A tenant has an entry while one of its requests has the turn.
    private var waiting: [TenantID: Deque<CheckedContinuation<Void, Never>>] = [:]

    nonisolated func withTurn<Value>(
        of tenant: TenantID,
        _ body: () async throws -> Value
    ) async throws -> Value {
        await acquire(tenant)
        do {
            let value = try await body()
            await release(tenant)
            return value
        } catch {
            await release(tenant)
            throw error
        }
    }

    private func acquire(_ tenant: TenantID) async {
        guard waiting[tenant] != nil else {
            waiting[tenant] = []
            return
        }
        await withCheckedContinuation { waiting[tenant]?.append($0) }
    }

    private func release(_ tenant: TenantID) {
        if let next = waiting[tenant]?.popFirst() { next.resume() } else { waiting[tenant] = nil }
    }
}
