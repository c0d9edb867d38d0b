import MartletAdminClient
import MartletResources

/// `martlet_cache_prefix`.
struct CachePrefixType: ResourceType {
    let noun = "cache prefix"
    let summary =
        "The mode of the cache's keys under a prefix; deleting it gives them to the enclosing prefix."
    let idFormat = "TENANT/PREFIX"
    let attributes: [Attribute] = [.tenant] + CachePrefixResource.fields + [.accept]

    func isPermanent(_ object: Object) -> Bool { object["prefix"] == .string("") }

    func id(of object: Object) -> [Value] { [object["tenant"], .string("/"), object["prefix"]] }

    /// The prefix may contain slashes, so the tenant cannot be left out.
    func identity(fromID id: String) -> Object? {
        let parts = id.utf8.split(
            separator: UInt8(ascii: "/"),
            maxSplits: 1,
            omittingEmptySubsequences: false
        )
        .map { Value.string(String(decoding: $0, as: UTF8.self)) }
        return parts.count == 2 ? ["tenant": parts[0], "prefix": parts[1]] : nil
    }

    func validate(_ config: Object) throws(Problem) {
        guard let mode = config["mode"].string.flatMap(CachePrefixResource.Mode.init) else {
            return
        }
        guard mode.hasKeyspace == (config["keyspace"] != .null) else {
            throw Problem(
                "Invalid keyspace",
                "Write-through and write-back need a keyspace, and no other mode has one.",
                attribute: "keyspace"
            )
        }
        try config.validateLeaderRegion()
        try Problem.check("mode") { try resource(config).validate() }
    }

    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {
        // The empty prefix exists before it is declared.
        var current = try change.prior.map(resource)
        if current == nil, isPermanent(change.planned), change.planned["tenant"] != .unknown,
            let status = try await client?.cachePrefixStatuses(in: change.planned.tenant).first,
            status.settings.name.isEmpty, status.activity.keys != 0
        {
            current = status.settings
        }
        if current != nil { change.losses = try resource(change.planned).plan(since: current) }
        // Only a durable prefix has these, so they are known once its mode has changed.
        for name in ["partitions", "replicas"]
        where change.config[name] == .null
            && change.prior.map({ $0["mode"] != change.planned["mode"] }) == true
        {
            change.planned[name] = .unknown
        }
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        let tenant = try await client.visibleTenant(state.tenant)
        guard
            var prefix = try await client.cachePrefix(
                state["prefix"].string ?? "",
                in: state.tenant
            )
        else { return nil }
        if state["regions"].elements.isEmpty {
            prefix.omitRegions(inheritedFrom: tenant?.regions ?? [])
        }
        if state["delay_ms"] == .null, prefix.delayMs == CachePrefixResource.defaultDelayMs {
            prefix.delayMs = nil
        }
        if !prefix.mode.hasKeyspace { prefix.keyspace = nil }
        return try prefix.state()
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        try await client.set(
            resource(change.planned),
            in: change.planned.tenant,
            accepting: change.planned["accept"].strings
        )
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        var prefix = try resource(change.planned)
        // Only a durable prefix has fields to clear.
        if prefix.mode == .durable { prefix = try .init(change.planned, isUpdate: true) }
        try await client.set(prefix, in: prior.tenant, accepting: change.planned["accept"].strings)
        return try await client.cachePrefix(prefix.name, in: prior.tenant)?.state() ?? [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        let prefix = state["prefix"].string ?? ""
        return prefix.isEmpty ? nil : .cachePrefix(prefix, tenant: state.tenant)
    }

    /// Without the empty list of regions, which only a durable prefix may have.
    ///
    /// It has the default delay, because nil would keep the present one.
    private func resource(_ object: Object) throws -> CachePrefixResource {
        var prefix = try CachePrefixResource(object)
        if prefix.regions == [] { prefix.regions = nil }
        if prefix.mode == .writeBack, prefix.delayMs == nil {
            prefix.delayMs = CachePrefixResource.defaultDelayMs
        }
        return prefix
    }
}
