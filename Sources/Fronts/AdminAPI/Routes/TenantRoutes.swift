internal import HTTPTypes
internal import Hummingbird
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

    private struct Update: Codable {
        let admins: [String]?
        let regions: [String]?
        let suspended: Bool?
    }

    static func add(to table: inout RouteTable) {
        table.add(.get, "tenants", query: PageRequest.parameters) { request, caller in
            let paging = try PageRequest(request)
            let (tenants, page) = paging.select(
                try await caller.client.withEtcd { try await $0.tenants() },
                by: \.name
            )
            return try .json(page.with(tenants.map(TenantView.init)))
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
                TenantView(
                    await caller.client.withEtcd { try await $0.describeTenant(request.path()) }
                )
            )
        }
        table.add(.patch, "tenants/{name}") { request, caller in
            let (name, body) = try await (request.path(), request.body(Update.self))
            return try .json(
                TenantView(await caller.client.withEtcd { try await update(name, body, $0) })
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
            return try .json(TenantView(tenant))
        }
    }

    private static func update(
        _ name: String,
        _ update: Update,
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

private struct TenantView: Encodable {
    let name: String
    let suspended: Bool
    let admins: [String]
    let regions: [String]
    let quotas: QuotaLimits
    let userQuotas: [String: QuotaLimits]?
    let keyspaces: Int64
    let topics: Int64
    let partitions: Int64
    let users: Int64
    let acls: Int64

    init(_ tenant: TenantSummary) {
        (name, suspended, admins, regions) = (
            tenant.name, tenant.isSuspended, tenant.admins, tenant.regions
        )
        quotas = QuotaLimits(tenant.quotas)
        userQuotas = tenant.userQuotas.isEmpty ? nil : tenant.quotasByUser
        (keyspaces, topics, partitions) = (
            tenant.keyspaceCount, tenant.topicCount, tenant.partitionCount
        )
        (users, acls) = (tenant.userCount, tenant.aclCount)
    }
}
