internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletModel
internal import MartletOperations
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
        table.addList("tenants", by: \.name) { _, caller in
            try await caller.client.perform(ListTenantsRequest()).map(TenantDetails.init)
        }
        table.add(.post, "tenants", takes: NewTenant.self) { request, caller in
            let body = try await request.body(NewTenant.self)
            var tenant = TenantResource()
            (tenant.admins, tenant.regions, tenant.quotas) = (
                body.admins, body.regions, body.quotas
            )
            try await caller.client.create(tenant, named: body.name)
            return try .created(body.name)
        }
        table.addRead("tenants/{name}") { request, caller in
            TenantDetails(
                try await caller.client.perform(DescribeTenantRequest(name: request.path()))
            )
        }
        table.add(
            .patch,
            "tenants/{name}",
            query: Consent.parameters,
            takes: TenantUpdate.self,
            returns: TenantDetails.self
        ) { request, caller in
            let (name, body) = try await (request.path(), request.body(TenantUpdate.self))
            let isDryRun = try Consent(request).isDryRun
            try await caller.client.update(body, named: name, isDryRun: isDryRun)
            let tenant = try await caller.client.perform(DescribeTenantRequest(name: name))
            guard isDryRun else { return try .json(TenantDetails(tenant)) }
            let suspends = body.suspended == true
            return try .plan(LossPlan(updating: tenant, admins: body.admins, suspends: suspends))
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
        table.add(.patch, "tenants/{name}/quotas", query: ["user"], returns: TenantDetails.self) {
            request,
            caller in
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
}
