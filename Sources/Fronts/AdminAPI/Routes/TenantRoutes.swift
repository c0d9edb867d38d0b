internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Tenants and their quotas.
enum TenantRoutes {
    /// A tenant without its resources, which only `apply` takes.
    private struct NewTenant: ServedResource {
        static let collection = "tenants"

        var name: String
        let admins: [String]?
        let regions: [String]?
        let quotas: QuotaLimits?

        func create(with client: NodeClient, as caller: Caller) async throws {
            var tenant = TenantResource(fieldsOf: self)
            tenant.quotas = quotas
            try await client.create(tenant, named: name)
        }

        static func deletion(of name: String) -> DeleteTenantRequest {
            DeleteTenantRequest(name: name)
        }

        static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan {
            let tenant = try await caller.client.perform(DescribeTenantRequest(name: name))
            return try await LossPlan(deleting: tenant, caller.recoverability())
        }
    }

    static func add(to table: inout RouteTable) {
        table.addRead("tenants", query: PageRequest.parameters) { request, caller in
            try await caller.client.perform(ListTenantPage(PageRequest(request)))
        }
        table.addChanges(of: NewTenant.self)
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
        table.add(.patch, "tenants/{name}/quotas", query: ["user"], returns: TenantDetails.self) {
            request,
            caller in
            let changes = try await request.body([String: UInt64?].self)
            // An empty user would select the whole tenant.
            guard request["user"] != "" else {
                throw APIError(.invalidRequest, "user must not be empty")
            }
            let tenant = try await caller.client.perform(
                SetQuotasRequest(changing: changes, tenant: request.path(), user: request["user"])
            )
            return try .json(TenantDetails(tenant))
        }
    }
}
