import MartletAdminClient
import MartletResources

/// `martlet_cache_prefix`.
struct CachePrefixType: ResourceType {
    let noun = "cache prefix"
    let summary = "A prefix of the cache whose keys are durable, or backed by a keyspace."
    let idFormat = "TENANT/PREFIX"

    let attributes: [Attribute] = [
        .tenant,
        Attribute(
            "prefix",
            .string,
            .required,
            "The beginning of the keys; a durable one may be empty.",
            isIdentity: true
        ),
        Attribute(
            "mode",
            .string,
            .required,
            "`durable`, `write-through` or `write-back`. A change from `durable` replaces the resource."
        ),
        Attribute(
            "keyspace",
            .string,
            .optional,
            "The keyspace that holds the keys; required unless they are durable."
        ),
        Attribute(
            "delay_ms",
            .integer(10...60_000),
            .optional,
            "For write-back, when a write is flushed. Default: 1000."
        ),
        Attribute(
            "compact",
            .bool,
            .defaulted(.bool(false)),
            "Whether the cache discards the history of the whole keyspace."
        ),
        Attribute(
            "clearable",
            .bool,
            .defaulted(.bool(false)),
            "Whether `FLUSHDB` and `FLUSHALL` delete the stored keys."
        ),
        Attribute(
            "partitions",
            .integer(1...256),
            .unmanaged,
            "For a durable prefix, their number, which cannot be changed. Default: 12."
        ),
        Attribute(
            "replicas",
            .integer(3...5),
            .unmanaged,
            "3 or 5 for each partition. Default: 3."
        ),
        Attribute(
            "regions",
            .stringSet,
            .defaulted(.list([])),
            "The only regions that may hold partitions. Default: those of the tenant.",
            risk: LossPlan.regionRisk
        ),
        Attribute(
            "leader_region",
            .string,
            .optional,
            "The region that should lead the partitions."
        ),
        .accept,
    ]

    func holdsData(in state: Object) -> Bool { isDurable(state) }

    func replacingAttributes(from prior: Object, to planned: Object) -> [String] {
        isDurable(prior) && !isDurable(planned) ? ["mode"] : []
    }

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
        guard let name = config["mode"].string else { return }
        guard let mode = CachePrefixResource.Mode(rawValue: name), mode != .volatile else {
            throw Problem(
                "Invalid mode",
                "Expected durable, write-through or write-back.",
                attribute: "mode"
            )
        }
        guard mode.hasKeyspace == (config["keyspace"] != .null) else {
            throw Problem(
                "Invalid keyspace",
                "A prefix needs a keyspace, unless it is durable.",
                attribute: "keyspace"
            )
        }
        guard config["leader_region"] != .string("") else {
            throw Problem(
                "Invalid leader_region",
                "Omit it to let any region lead.",
                attribute: "leader_region"
            )
        }
        try Problem.check("mode") { try resource(config).validate() }
    }

    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {
        guard let prior = change.prior else { return }
        change.losses = resource(change.planned).plan(since: resource(prior))
        guard let count = prior["partitions"].integer,
            let wanted = change.planned["partitions"].integer, wanted != count
        else { return }
        throw Problem(
            "The number of partitions cannot be changed",
            "The prefix has \(count). For another number, copy its keys to a new prefix.",
            attribute: "partitions"
        )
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
        let isDefaultDelay =
            state["delay_ms"] == .null && prefix.delayMs == CachePrefixResource.defaultDelayMs
        return [
            "mode": .string(prefix.mode.rawValue),
            "keyspace": Value(prefix.mode.hasKeyspace ? prefix.keyspace : nil),
            "delay_ms": isDefaultDelay ? .null : Value(prefix.delayMs),
            "compact": .bool(prefix.compact == true), "clearable": .bool(prefix.clearable == true),
            "partitions": Value(prefix.partitions), "replicas": Value(prefix.replicas),
            "regions": Value(set: prefix.regions ?? []),
            "leader_region": Value(prefix.leaderRegion),
        ]
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        try await client.set(resource(change.planned), in: change.planned.tenant)
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        var prefix = resource(change.planned)
        // Nil would keep them.
        if prefix.mode == .durable {
            (prefix.regions, prefix.leaderRegion) = (
                prefix.regions ?? [], prefix.leaderRegion ?? ""
            )
        }
        try await client.set(prefix, in: prior.tenant)
        return [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        .cachePrefix(state["prefix"].string ?? "", tenant: state.tenant)
    }

    func deletionRisks(_ state: Object) -> [LossPlan.Risk] {
        CachePrefixResource(nil, mode: .volatile).plan(since: resource(state)).risks
    }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        try await client.deleteCachePrefix(state["prefix"].string ?? "", in: state.tenant)
        return nil
    }

    private func isDurable(_ object: Object) -> Bool { object["mode"] == .string("durable") }

    private func resource(_ object: Object) -> CachePrefixResource {
        let mode = object["mode"].string.flatMap(CachePrefixResource.Mode.init) ?? .volatile
        var prefix = CachePrefixResource(object["prefix"].string ?? "", mode: mode)
        (prefix.keyspace, prefix.leaderRegion) = (
            object["keyspace"].string, object["leader_region"].string
        )
        (prefix.compact, prefix.clearable) = (object["compact"].isTrue, object["clearable"].isTrue)
        prefix.delayMs = object["delay_ms"].integer.map { Int($0) }
        prefix.partitions = object["partitions"].integer.map { Int($0) }
        prefix.replicas = object["replicas"].integer
        prefix.regions = object["regions"].strings.isEmpty ? nil : object["regions"].strings
        return prefix
    }
}
