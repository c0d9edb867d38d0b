internal import MartletController
internal import MartletNodeRuntime
internal import Synchronization

/// Bounds the requests in progress, with a share for each tenant and a limit for each caller.
final class RequestLimiter: Sendable {
    private struct Source: Hashable {
        let identity: Identity
        let holder: BudgetHolder

        /// Tells anonymous callers apart.
        let host: String
    }

    private let counts = Mutex<[Source: Int]>([:])
    private let budget: SharedBudget
    private let callerMax: Int

    init(totalMax: Int, callerMax: Int) {
        budget = SharedBudget(limit: totalMax)
        self.callerMax = callerMax
    }

    func run<Value>(
        for caller: Caller,
        as holder: BudgetHolder,
        _ body: () async throws -> Value
    ) async throws -> Value {
        let host = caller.identity.isAnonymous ? caller.host : ""
        let source = Source(identity: caller.identity, holder: holder, host: host)
        let isAdmitted = counts.withLock { counts in
            guard counts[source, default: 0] < callerMax, budget.reserve(for: holder) else {
                return false
            }
            counts[source, default: 0] += 1
            return true
        }
        guard isAdmitted else {
            throw APIError(.throttled, "too many requests are in progress: wait for some to finish")
        }
        defer {
            budget.add(-1, for: holder)
            counts.withLock { counts in
                counts[source] = counts[source].flatMap { $0 > 1 ? $0 - 1 : nil }
            }
        }
        return try await body()
    }
}
