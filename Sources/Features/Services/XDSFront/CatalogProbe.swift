internal import MartletController
internal import MartletOperations

/// Tells whether this node still follows a tenant's catalogue; the tenant's streams share each check.
///
/// A node that is cut off from the majority would otherwise serve dead instances indefinitely.
actor CatalogProbe {
    private let catalogs: ViewCache<Catalog>
    private var checks: [TenantID: (start: ContinuousClock.Instant, result: Task<Bool, Never>)] =
        [:]
    private var nextSweep = ContinuousClock.now

    init(_ catalogs: ViewCache<Catalog>) { self.catalogs = catalogs }

    func isCurrent(_ tenant: TenantID) async -> Bool {
        let now = ContinuousClock.now
        if let check = checks[tenant], now - check.start < XDSServerLimits.checkInterval {
            return await check.result.value
        }
        if now >= nextSweep {
            checks = checks.filter { now - $0.value.start < XDSServerLimits.idleInterval }
            nextSweep = now + XDSServerLimits.idleInterval
        }
        let result = Task { [catalogs] in
            (try? await catalogs.current(as: .maintenance(in: tenant), from: "")) != nil
        }
        checks[tenant] = (now, result)
        return await result.value
    }

    /// Ends the checks in progress.
    func stop() { for check in checks.values { check.result.cancel() } }
}
