public import MartletController
internal import Synchronization

/// Counts the DNS queries for each tenant's names, for its usage records.
public final class QueryCounter: Sendable {
    private let counts = Mutex<[TenantID: UInt64]>([:])

    func add(for tenant: TenantID) { counts.withLock { $0[tenant, default: 0] += 1 } }

    /// Returns the counts since the last call.
    public func take() -> [TenantID: UInt64] {
        counts.withLock { counts in
            defer { counts = [:] }
            return counts
        }
    }
}
