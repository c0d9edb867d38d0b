public import MartletController
public import MartletModel

extension SetQuotasRequest: AdminOperation {
    public var action: String { "SetQuotas" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        let tenant = try context.tenant(self.tenant)
        if user.isEmpty { try context.requireClusterAdmin() }
        let name = user.isEmpty ? nil : try context.user(user, of: tenant)
        let change = try QuotaChange(
            user: name.map { UserQuotaLimits.storedName(of: $0, in: tenant) },
            Quotas(validating: limits),
            removed: removed.map { try QuotaKind(named: $0) }
        )
        return context.plan(change.change(of: tenant), of: tenant, change.details)
    }
}

/// Sets and removes quotas in the caller's tenant; an ACL can allow it for users' quotas.
public struct QuotaChange: AdminOperation {
    private let user: String?
    private let client: ClientQuotas.Entity?
    private let quotas: Quotas
    private let removed: [QuotaKind]
    private let isDryRun: Bool

    /// `user` may be `UserQuotas.everyUser`; nil is the tenant as a whole.
    ///
    /// With a `client`, the quotas are those of that Kafka client ID, as `ClientQuotas.Entity` names it.
    public init(
        user: String?,
        client: String? = nil,
        _ quotas: Quotas,
        removed: [QuotaKind],
        isDryRun: Bool = false
    ) {
        self.user = user
        self.client = client.map { ClientQuotas.Entity(user: user, client: $0) }
        self.quotas = quotas
        self.removed = QuotaKind.allCases.filter { removed.contains($0) }
        self.isDryRun = isDryRun
    }

    public var action: String { "SetQuotas" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        try context.require(.alterConfigs, .cluster)
        if user == nil, client == nil { try context.requireClusterAdmin() }
        let tenant = try context.ownTenant()
        if let user, let error = context.passwordError(inUser: user, of: tenant) { throw error }
        let record = ClusterRecord.tenancyChanged(change(of: tenant))
        if isDryRun { try context.preview(record) }
        return Plan(record, "tenant \(tenant.name)", details) { _, _ in }.dryRun(isDryRun)
    }

    fileprivate func change(of tenant: TenantRecord) -> TenancyChange {
        if let client {
            return .clientQuotasSet(tenant.id, ClientQuotas(client, quotas), removed: removed)
        }
        return .quotasSet(tenant.id, user: user, quotas, removed: removed)
    }

    fileprivate var details: [String] {
        var owner = user.map { ["user \(UserQuotaLimits.listedNames[$0] ?? $0)"] } ?? []
        if let client { owner = [client.description] }
        return owner + quotas.limits.map(\.text) + removed.map { "\($0.name) removed" }
    }
}
