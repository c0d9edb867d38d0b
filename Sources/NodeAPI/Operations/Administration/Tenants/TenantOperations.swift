internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
public import MartletModel
internal import MartletNodeRuntime
public import MartletResources

extension CreateTenantRequest: AdminOperation {
    public var action: String { "CreateTenant" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        try context.requireClusterAdmin()
        guard TenantName.isValid(name) else {
            throw OperationError(tenancy: .invalidName(name.clipped))
        }
        // Only the name matters for resolving its admins' names.
        let tenant = TenantRecord(id: TenantID(.max), name: name)
        let admins = try context.admins(self.admins, of: tenant)
        let regions = try KeyspacePolicy(regions: self.regions).validated().regions
        let quotas = try Quotas(validating: self.quotas)
        return context.plan(
            .tenantCreated(name, admins: admins, regions: regions, quotas: quotas),
            of: tenant,
            describe(admins: admins, regions: regions) + quotas.limits.map(\.text)
        )
    }
}

extension ListTenantsRequest: AdminOperation {
    public var action: String { "ListTenants" }

    public func plan(in context: OperationContext) throws -> Plan<[TenantSummary]> {
        let visible = try context.visibleTenants()
        return Plan(TenantSummary.list(visible, in: context.image))
    }
}

/// Reads one page of the tenants, and counts the resources of only those.
public struct ListTenantPage: AdminOperation {
    private let paging: PageRequest

    public init(_ paging: PageRequest) { self.paging = paging }

    public var action: String { "ListTenants" }

    public func plan(in context: OperationContext) throws -> Plan<Page<TenantDetails>> {
        let visible = try context.visibleTenants()
        let (tenants, page) = paging.select(visible, by: { $0.name })
        let details = TenantSummary.list(tenants, in: context.image).map { TenantDetails($0) }
        return Plan(page.with(details))
    }
}

extension DescribeTenantRequest: AdminOperation {
    public var action: String { "DescribeTenant" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        if let dryRun { _ = try DryRun(dryRun).plan(in: context) }
        if let dryRunDeletion { _ = try DryRun(dryRunDeletion).plan(in: context) }
        return Plan(TenantSummary(try context.tenant(name), in: context.image))
    }
}

extension UpdateTenantRequest: AdminOperation {
    public var action: String { "UpdateTenant" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        try context.requireClusterAdmin()
        var tenant = try context.tenant(name)
        let admins = setAdmins ? try context.admins(self.admins, of: tenant) : nil
        let regions =
            setRegions ? try KeyspacePolicy(regions: self.regions).validated().regions : nil
        if let regions { try context.requireStore(within: regions, for: tenant) }
        tenant.admins = admins ?? tenant.admins
        try context.preventLockout(by: tenant)
        return context.plan(
            .tenantUpdated(tenant.name, admins: admins, regions: regions),
            of: tenant,
            describe(admins: admins, regions: regions)
        )
    }
}

extension SuspendTenantRequest: AdminOperation {
    public var action: String { isSuspended ? "SuspendTenant" : "ResumeTenant" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        try context.requireClusterAdmin()
        let tenant = try context.tenant(name)
        return context.plan(
            .tenantSuspended(tenant.name, isSuspended),
            of: tenant,
            [isSuspended ? "suspended" : "resumed"]
        )
    }
}

extension DeleteTenantRequest: AdminOperation {
    public var action: String { "DeleteTenant" }

    public func plan(in context: OperationContext) throws -> Plan<TenantSummary> {
        try context.requireClusterAdmin()
        let tenant = try context.tenant(name)
        guard !tenant.isDefault else { throw OperationError(tenancy: .defaultTenant) }
        let record =
            context.trashRecord(.tenant, tenant.name)
            ?? .ownerDeleted(.tenant(tenant.name), at: context.node.wallClock.milliseconds)
        let level = context.node.shard.controlPlane.cluster.commonLevel
        guard level >= .safeDefaults else {
            throw OperationError.needs(.safeDefaults, level: level)
        }
        let summary = TenantSummary(tenant, in: context.image)
        let plan = Plan<TenantSummary>(record, "tenant \(tenant.name)") { _, _ in summary }
        guard context.image.trashRetention != nil else { return plan }
        return plan.requiring(.flushed(tenant.id), of: tenant, in: context.image)
    }
}

private func describe(admins: [String]?, regions: [String]?) -> [String] {
    (admins.map { $0.isEmpty ? ["no admins"] : $0.map { "admin \($0)" } } ?? [])
        + (regions.map { $0.isEmpty ? ["all regions"] : $0.map { "region \($0)" } } ?? [])
}

extension OperationContext {
    fileprivate func visibleTenants() throws -> [TenantRecord] {
        authority.isClusterAdmin ? Array(image.tenancy.tenants) : [try tenant("")]
    }

    func admins(_ names: [String], of tenant: TenantRecord) throws -> [String] {
        let limit = ControllerLimits.adminsOfTenantMax
        guard names.count <= limit else {
            throw OperationError(tenancy: .limitExceeded("admins of a tenant", limit: limit))
        }
        let names = names.map(ACLPrincipal.shortened)
        guard !names.contains("*") else {
            throw OperationError(.invalid, "'*' cannot be an admin; name each admin")
        }
        return try names.map { try user($0, of: tenant) }
    }

    /// The result shows the tenant after the change, or as it is now if it has been deleted by then.
    func plan(
        _ change: TenancyChange,
        of tenant: TenantRecord,
        _ details: [String]
    ) -> Plan<TenantSummary> {
        Plan(.tenancyChanged(change), "tenant \(tenant.name)", details) { [image] after, _ in
            after.tenancy[name: tenant.name].map { TenantSummary($0, in: after) }
                ?? TenantSummary(tenant, in: image)
        }
    }
}
