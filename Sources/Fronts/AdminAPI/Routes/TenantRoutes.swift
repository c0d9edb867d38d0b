internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletAdministration
internal import MartletClientCore
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletResources

/// Tenants and their quotas.
enum TenantRoutes {
    private struct NewTenant: Codable {
        let name: String
        let admins: [String]?
        let regions: [String]?
        let quotas: QuotaLimits?
    }

    static func add(to table: inout RouteTable) {
        table.add(.get, "tenants", query: PageRequest.parameters) { request, caller in
            let paging = try PageRequest(request)
            let (tenants, page) = paging.select(
                try await caller.client.perform(ListTenantsRequest()),
                by: \.name
            )
            return try .json(page.with(tenants.map(TenantDetails.init)))
        }
        table.add(.post, "tenants") { request, caller in
            let tenant = try await request.body(NewTenant.self)
            try await caller.client.perform(
                CreateTenantRequest(
                    name: tenant.name,
                    admins: tenant.admins ?? [],
                    regions: tenant.regions ?? [],
                    quotas: tenant.quotas?.limits ?? []
                )
            )
            return try .created(tenant.name)
        }
        table.add(.get, "tenants/{name}") { request, caller in
            try .json(
                TenantDetails(
                    await caller.client.perform(DescribeTenantRequest(name: request.path()))
                )
            )
        }
        addChanges(to: &table)
    }

    private static func addChanges(to table: inout RouteTable) {
        table.add(.patch, "tenants/{name}", query: Consent.parameters) { request, caller in
            let (name, body) = try await (request.path(), request.body(TenantUpdate.self))
            if try Consent(request).isDryRun {
                let change = UpdateTenantRequest(name, admins: body.admins, regions: body.regions)
                let suspends = body.suspended == true
                try await caller.client.perform(DryRun(change))
                if suspends {
                    let suspension = SuspendTenantRequest(name: name, isSuspended: true)
                    try await caller.client.perform(DryRun(suspension))
                }
                let tenant = try await caller.client.perform(DescribeTenantRequest(name: name))
                return try .plan(
                    LossPlan(updating: tenant, admins: body.admins, suspends: suspends)
                )
            }
            return try .json(
                TenantDetails(await update(name, body, caller.client))
            )
        }
        table.add(.delete, "tenants/{name}", query: Consent.parameters) { request, caller in
            let deletion = DeleteTenantRequest(name: try request.path())
            if try Consent(request).isDryRun {
                try await caller.client.perform(DryRun(deletion))
                let description = DescribeTenantRequest(name: deletion.name)
                let tenant = try await caller.client.perform(description)
                return try .plan(LossPlan(deleting: tenant, await caller.recoverability()))
            }
            try await caller.client.perform(deletion)
            return .done
        }
        table.add(.patch, "tenants/{name}/quotas", query: ["user"]) { request, caller in
            let changes = try await request.body([String: UInt64?].self)
            // An empty user would select the whole tenant.
            guard request["user"] != "" else {
                throw APIError(.invalidRequest, "user must not be empty")
            }
            let tenant = try await caller.client.update(
                quotas: changes,
                tenant: request.path(),
                user: request["user"]
            )
            return try .json(TenantDetails(tenant))
        }
    }

    private static func update(
        _ name: String,
        _ update: TenantUpdate,
        _ client: NodeClient
    ) async throws -> TenantSummary {
        if update.admins != nil || update.regions != nil {
            try await client.updateTenant(name, admins: update.admins, regions: update.regions)
        }
        guard let isSuspended = update.suspended else {
            return try await client.perform(DescribeTenantRequest(name: name))
        }
        return try await client.perform(SuspendTenantRequest(name: name, isSuspended: isSuspended))
    }
}
