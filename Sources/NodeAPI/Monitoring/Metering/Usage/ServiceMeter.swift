public import MartletController
internal import MartletModel
internal import Synchronization

/// Reads a node's usage that is not a tenant's request, and so passes no quota.
public final class ServiceMeter: Sendable {
    private struct State {
        var takeDNSQueries: @Sendable () -> [TenantID: UInt64] = { [:] }
        var cacheBytes: @Sendable (TenantID) -> Int = { _ in 0 }

        /// The second of the monotonic clock up to which memory has been counted.
        var second: UInt64?
    }

    private let state = Mutex(State())

    public init() {}

    /// Connects the services, which are created after the fronts.
    public func attach(
        takeDNSQueries: @escaping @Sendable () -> [TenantID: UInt64],
        cacheBytes: @escaping @Sendable (TenantID) -> Int
    ) {
        state.withLock { $0 = State(takeDNSQueries: takeDNSQueries, cacheBytes: cacheBytes) }
    }

    /// Returns the usage since the last call; it samples once per second, unless `isFinal`.
    func take(
        of tenancy: Tenancy,
        at now: Instant,
        isFinal: Bool
    ) -> [(tenant: TenantID, traffic: UsageRecord.Traffic)] {
        let second = now.number / 1_000_000_000
        let last = state.withLock { state in
            defer { state.second = second }
            return state
        }
        let seconds = second - min(second, last.second ?? second)
        guard seconds > 0 || isFinal else { return [] }
        let queries = last.takeDNSQueries()
        return tenancy.tenants.compactMap { tenant in
            let held = UInt64(clamping: last.cacheBytes(tenant.id)) &* seconds
            let traffic = UsageRecord.Traffic(
                dnsQueries: queries[tenant.id],
                cacheByteSeconds: held > 0 ? held : nil
            )
            return traffic == UsageRecord.Traffic() ? nil : (tenant.id, traffic)
        }
    }
}
