internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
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
                try await caller.client.withEtcd { try await $0.tenants() },
                by: \.name
            )
            return try .json(page.with(tenants.map(TenantDetails.init)))
        }
        table.add(.post, "tenants") { request, caller in
            let tenant = try await request.body(NewTenant.self)
            _ = try await caller.client.withEtcd {
                try await $0.createTenant(
                    tenant.name,
                    admins: tenant.admins ?? [],
                    regions: tenant.regions ?? [],
                    quotas: tenant.quotas?.limits ?? []
                )
            }
            return try .created(tenant.name)
        }
        table.add(.get, "tenants/{name}") { request, caller in
            try .json(
                TenantDetails(
                    await caller.client.withEtcd { try await $0.describeTenant(request.path()) }
                )
            )
        }
        table.add(.patch, "tenants/{name}") { request, caller in
            let (name, body) = try await (request.path(), request.body(TenantUpdate.self))
            return try .json(
                TenantDetails(await caller.client.withEtcd { try await update(name, body, $0) })
            )
        }
        table.add(.delete, "tenants/{name}") { request, caller in
            _ = try await caller.client.withEtcd { try await $0.deleteTenant(request.path()) }
            return .done
        }
        table.add(.patch, "tenants/{name}/quotas", query: ["user"]) { request, caller in
            let changes = try await request.body([String: UInt64?].self)
            // An empty user would select the whole tenant.
            guard request["user"] != "" else {
                throw APIError(.invalidRequest, "user must not be empty")
            }
            let tenant = try await caller.client.withEtcd {
                try await $0.update(quotas: changes, tenant: request.path(), user: request["user"])
            }
            return try .json(TenantDetails(tenant))
        }
    }

    private static func update(
        _ name: String,
        _ update: TenantUpdate,
        _ client: EtcdClient
    ) async throws -> TenantSummary {
        if update.admins != nil || update.regions != nil {
            _ = try await client.updateTenant(name, admins: update.admins, regions: update.regions)
        }
        guard let isSuspended = update.suspended else {
            return try await client.describeTenant(name)
        }
        return try await client.setSuspended(isSuspended, tenant: name)
    }
}
