import MartletAdminClient
import MartletModel
import MartletResources

/// `martlet_tenant`.
struct TenantType: ResourceType {
    private static let permanent = "default"

    let noun = "tenant"
    let summary = "A tenant, which only a cluster admin can manage."
    let idFormat = "NAME"
    let holdsData = true

    let attributes: [Attribute] =
        TenantResource.fields.filter(\.isIdentity) + TenantUpdate.fields + [
            Attribute(
                "force_destroy",
                .bool,
                .defaulted(false),
                "Whether to delete it even if it still has topics, or keyspaces other than `default`. "
                    + "Default: `false`."
            ),
            .accept,
        ]

    func id(of object: Object) -> [Value] { [object["name"]] }

    func identity(fromID id: String) -> Object? { ["name": .string(id)] }

    func validate(_ config: Object) throws(Problem) {
        try Problem.check("name") { try TenantResource(name: config["name"].string).validate() }
        try config.validateUsers(in: "admins", of: config["name"].string)
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        try await client.tenant(state.name).map { try TenantUpdate(fieldsOf: $0).state() }
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        let planned = change.planned
        try await client.create(TenantResource(planned))
        if planned["suspended"].isTrue {
            try await client.updateTenant(planned.name, TenantUpdate(suspended: true))
        }
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        let changed = try TenantUpdate(change.planned).changedValues(since: TenantUpdate(prior))
        try await client.updateTenant(prior.name, TenantUpdate(values: changed))
        return [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        state.name == Self.permanent ? nil : .tenant(state.name)
    }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        guard state.name != Self.permanent else { return keptWarning(state.name) }
        guard let tenant = try await client.tenant(state.name) else { return nil }
        guard state["force_destroy"].isTrue || tenant.topics == 0 && tenant.keyspaces <= 1 else {
            throw Problem(
                "The tenant \(state.name) is not empty",
                "Deleting it would delete its topics (\(tenant.topics)) and keyspaces "
                    + "(\(tenant.keyspaces)). Delete them first, or apply force_destroy = true."
            )
        }
        let risk = CachePrefixResource.dataRisk
        if !state["accept"].strings.contains(risk),
            let prefix = try await client.cachePrefixStatuses(in: state.name).first(where: {
                $0.settings.mode == .durable && $0.activity.keys != 0
            })
        {
            throw Problem(
                "The tenant \(state.name) has durable keys",
                "Deleting it would delete those under '\(prefix.settings.name)'. "
                    + "Delete the keys first, or apply accept = \([risk])."
            )
        }
        try await client.delete(.tenant(state.name))
        return nil
    }
}
