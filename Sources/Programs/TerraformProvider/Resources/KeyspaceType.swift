import MartletAdminClient
import MartletResources

/// `martlet_keyspace`.
struct KeyspaceType: CollectedType {
    typealias Resource = KeyspaceResource

    private static let permanent = "default"

    let noun = "keyspace"
    let summary = "A keyspace of the etcd API, and its placement."
    let holdsData = true

    func validate(_ config: Object) throws(Problem) {
        try Problem.check("replicas") { try KeyspaceResource(config).validatePolicy() }
        if config["name"].isKnown {
            try Problem.check("name") { try KeyspaceResource(config).validate() }
        }
        try config.validateLeaderRegion()
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        let tenant = try await client.visibleTenant(state.tenant)
        guard
            var keyspace = try await client.find(
                KeyspaceResource.self,
                state.name,
                in: state.tenant
            )
        else {
            return nil
        }
        if state["regions"].elements.isEmpty {
            keyspace.omitRegions(inheritedFrom: tenant?.regions ?? [])
        }
        return try keyspace.state()
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        var desired = TenantResource(name: prior.tenant)
        desired.keyspaces = [try KeyspaceResource(change.planned, isUpdate: true)]
        try await client.converge(desired)
        return [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        state.name == Self.permanent ? nil : .keyspace(state.name, tenant: state.tenant)
    }
}
