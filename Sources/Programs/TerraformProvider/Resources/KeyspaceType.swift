import MartletAdminClient
import MartletResources

/// `martlet_keyspace`.
struct KeyspaceType: ResourceType {
    private static let permanent = "default"

    let noun = "keyspace"
    let summary = "A keyspace of the etcd API, and its placement."
    let holdsData = true

    let attributes: [Attribute] = [
        .tenant,
        Attribute("name", .string, .required, "The keyspace's name.", isIdentity: true),
        Attribute(
            "replicas",
            .integer(3...5),
            .unmanaged,
            "3 or 5. If it is omitted, a new keyspace gets the cluster's default and an existing "
                + "one keeps its count."
        ),
        Attribute(
            "regions",
            .stringSet,
            .defaulted(.list([])),
            "The only regions that may hold replicas. Default: those of the tenant.",
            risk: LossPlan.regionRisk
        ),
        Attribute("leader_region", .string, .optional, "The region that should lead."),
        .accept,
    ]

    func validate(_ config: Object) throws(Problem) {
        let keyspace = resource(config)
        try Problem.check("replicas") { try keyspace.validatePolicy() }
        if config["name"].isKnown { try Problem.check("name") { try keyspace.validate() } }
        guard config["leader_region"] == .string("") else { return }
        throw Problem(
            "Invalid leader_region",
            "Omit it, or set it to null, to let any region lead.",
            attribute: "leader_region"
        )
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        let tenant = try await client.visibleTenant(state.tenant)
        guard var keyspace = try await client.keyspace(state.name, in: state.tenant) else {
            return nil
        }
        if state["regions"].elements.isEmpty {
            keyspace.omitRegions(inheritedFrom: tenant?.regions ?? [])
        }
        return [
            "replicas": Value(keyspace.replicas), "regions": Value(set: keyspace.regions ?? []),
            "leader_region": Value(keyspace.leaderRegion),
        ]
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        try await client.create(resource(change.planned), in: change.planned.tenant)
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        var keyspace = resource(change.planned)
        // Nil would keep the region.
        keyspace.leaderRegion = keyspace.leaderRegion ?? ""
        var desired = TenantResource(name: prior.tenant)
        desired.keyspaces = [keyspace]
        try await client.converge(desired)
        return [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        state.name == Self.permanent ? nil : .keyspace(state.name, tenant: state.tenant)
    }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        guard state.name != Self.permanent else { return keptWarning(state["id"].string ?? "") }
        try await client.deleteKeyspace(state.name, in: state.tenant)
        return nil
    }

    private func resource(_ object: Object) -> KeyspaceResource {
        KeyspaceResource(
            name: object.name,
            replicas: object["replicas"].integer,
            regions: object["regions"].strings,
            leaderRegion: object["leader_region"].string
        )
    }
}
