internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletModel
public import MartletOperations
public import MartletResources

/// Lists, sets, removes and restores a tenant's prefixes.
struct PrefixRoutes: Sendable {
    let node: CacheNode
    let cache: LocalCache

    func add(to table: inout RouteTable) {
        let query = ["prefix", "tenant"] + Consent.parameters
        table.addRead("cache/prefixes", query: ["tenant"]) { request, caller in
            try await list(StoredRules(of: request["tenant"], for: caller, node, cache))
        }
        table.add(
            .put,
            "cache/prefix",
            query: query,
            takes: CachePrefixResource.self,
            returns: CachePrefixStatus.self
        ) { request, caller in
            var wanted = try await request.body(CachePrefixResource.self)
            let stored = try await administer(request["tenant"], for: caller)
            guard wanted.prefix == nil else {
                throw APIError(.invalidRequest, "the prefix belongs in the query")
            }
            wanted.prefix = try Self.prefix(in: request)
            try wanted.validate()
            let isDryRun = try Consent(request).isDryRun
            let change = try await stored.change(setting: wanted, isDryRun: isDryRun)
            return try await respond(to: request, with: change, in: stored, orElse: wanted)
        }
        table.add(.delete, "cache/prefix", query: query) { request, caller in
            let stored = try await administer(request["tenant"], for: caller)
            let isDryRun = try Consent(request).isDryRun
            let change = try await stored.change(
                removing: Self.prefix(in: request),
                isDryRun: isDryRun
            )
            return try await respond(to: request, with: change, in: stored)
        }
        table.add(
            .put,
            "cache/prefix/restore",
            query: query + ["id", "partitions"],
            returns: CachePrefixStatus.self
        ) {
            request,
            caller in
            let stored = try await administer(request["tenant"], for: caller)
            let id = request["id"].flatMap { UInt64($0, radix: 16) }
            guard id != nil || request["id"] == nil else {
                throw APIError(.invalidRequest, "a prefix's ID has up to 16 hexadecimal digits")
            }
            let change = try await PrefixChange(
                restoring: Self.prefix(in: request),
                id: id,
                count: request.integer("partitions", in: 1...DurablePartition.countMax),
                in: stored
            )
            return try await respond(to: request, with: change, in: stored)
        }
    }

    /// The plan of `FLUSHALL`, which depends on the prefixes.
    func planFlush(for caller: Caller) async throws -> LossPlan {
        try caller.require(.alter, .cacheKey(ACLBinding.wildcard), as: "cache")
        let stored = try await StoredRules(of: nil, for: caller, node, cache)
        let rules = try await stored.effective(stored.read().view).filter { $0.mode != .volatile }
        if let kept = rules.first(where: { !$0.clears }) {
            throw APIError(
                .invalidRequest,
                "a flush may not delete the keys under '\(kept.prefix)': set that prefix with --clearable"
            )
        }
        let effects = rules.map { rule in
            rule.isBacked
                ? "the keys under '\(rule.prefix)' are deleted from keyspace \(rule.keyspace)"
                : "the durable keys under '\(rule.prefix)' are deleted for good"
        }
        return LossPlan(
            "flush the cache",
            effects: ["all keys of tenant \(caller.tenantName) are deleted"] + effects
        )
    }

    fileprivate func administer(
        _ tenant: String?,
        for caller: Caller
    ) async throws(APIError) -> StoredRules {
        try caller.require(.alter, .cluster, as: "the cache's prefixes")
        return try await StoredRules(of: tenant, for: caller, node, cache)
    }

    /// The empty prefix covers all keys, so it must be given.
    private static func prefix(in request: APIRequest) throws(APIError) -> String {
        guard let prefix = request["prefix"] else {
            throw APIError(.invalidRequest, "the query parameter prefix is missing")
        }
        return prefix
    }

    private func respond(
        to request: APIRequest,
        with change: PrefixChange,
        in stored: StoredRules,
        orElse settings: CachePrefixResource? = nil
    ) async throws -> Response {
        let consent = try Consent(request)
        try await change.check()
        return try await consent.perform(change.plan()) {
            try await change.perform()
            guard let rule = change.rule else { return try settings.map { try .json($0) } ?? .done }
            return try .json(await rule.status(in: stored, withSize: false))
        }
    }

    private func list(_ stored: StoredRules) async throws -> Page<CachePrefixStatus> {
        let permissions = stored.caller.permissions
        var items: [CachePrefixStatus] = []
        let view = try await stored.read().view
        for rule in try await stored.effective(view)
        where !stored.isOwn || permissions.allows(.describe, .cacheKey(ByteSlice(rule.prefix))) {
            var status = try await rule.status(in: stored, withSize: true)
            status.activity.move = view.layout.move?.summary(for: rule.prefix)
            // The default rule gets its partition when it is stored.
            if rule == .standard, !view.rules.contains(rule) {
                status.partitions.missingPartitions = []
            }
            items.append(status)
        }
        let usage = try? await TenantUsage(of: stored, as: .maintenance(in: stored.tenant.id))
        for (index, id) in items.map(\.partitions.id).enumerated() {
            guard let usage, let id = id.flatMap({ UInt64($0, radix: 16) }) else { continue }
            items[index].activity.keys = usage.keyCount(ofPrefix: id)
        }
        return Page(items: items, total: items.count)
    }
}

extension CacheRoutes: CachePrefixService {
    public func prefixes(
        of tenant: String,
        for caller: Caller
    ) async throws -> [CachePrefixResource] {
        let stored = try await prefixRoutes.administer(tenant, for: caller)
        var all: [CachePrefixResource] = []
        let view = try await stored.read().view
        // A manifest may give the empty prefix any mode without a risk, as long as it has had no keys.
        for rule in try await stored.effective(view)
        where rule.mode == .volatile || view.rules.contains(rule) {
            all.append(try await rule.status(in: stored, withSize: false).settings)
        }
        return all
    }

    public func check(
        _ wanted: CachePrefixResource,
        of tenant: String,
        for caller: Caller,
        ignoresLimits: Bool
    ) async throws {
        _ = try PrefixRule(wanted)
        guard await caller.node.metadata()?.tenancy[name: tenant] != nil else { return }
        try await prefixRoutes.administer(tenant, for: caller).change(
            setting: wanted,
            isDryRun: true
        )
        .check(ignoresKeyspace: true, ignoresLimits: ignoresLimits)
    }

    public func risks(
        ofChanging prefix: String,
        to wanted: CachePrefixResource?,
        of tenant: String,
        for caller: Caller
    ) async throws -> [LossPlan.Risk] {
        guard await caller.node.metadata()?.tenancy[name: tenant] != nil else { return [] }
        let stored = try await prefixRoutes.administer(tenant, for: caller)
        return try await stored.change(prefix, to: wanted, isDryRun: true).plan().risks
    }

    public func change(
        _ prefix: String,
        to wanted: CachePrefixResource?,
        of tenant: String,
        for caller: Caller,
        accepting risks: [String]
    ) async throws {
        let stored: StoredRules = try await prefixRoutes.administer(tenant, for: caller)
        let change: PrefixChange = try await stored.change(prefix, to: wanted, isDryRun: false)
        try await change.check()
        var plan: LossPlan = try await change.plan()
        if try Consent(dryRun: false, accept: risks).approve(&plan) { try await change.perform() }
    }

    public func checkRemoval(_ prefix: String, of tenant: String, for caller: Caller) async throws {
        try await prefixRoutes.administer(tenant, for: caller)
            .change(removing: prefix, isDryRun: true).check()
    }
}

extension StoredRules {
    fileprivate func change(
        _ prefix: String,
        to wanted: CachePrefixResource?,
        isDryRun: Bool
    ) async throws -> PrefixChange {
        guard let wanted else { return try await change(removing: prefix, isDryRun: isDryRun) }
        return try await change(setting: wanted, isDryRun: isDryRun)
    }

    fileprivate func change(
        setting wanted: CachePrefixResource,
        isDryRun: Bool
    ) async throws -> PrefixChange {
        if try await isBeforeUpgrade {
            let others = try await read().view.rules.filter { !$0.isAt(wanted.name) }
            let isNested = others.contains { $0.overlaps(wanted.name) }
            // Without a rule, its keys are volatile there.
            if wanted.mode == .volatile, !isNested {
                return try await PrefixChange(removing: wanted.name, in: self)
            }
            guard !isNested else {
                throw APIError(
                    .conflict,
                    "prefixes can be nested only once the cluster's upgrade is finalized"
                )
            }
        }
        if !isDryRun { try await establishDefault(beforeChanging: wanted.name) }
        var whole = wanted
        if wanted.mode.hasKeyspace {
            let old = try await read().view.rules.first {
                $0.isAt(wanted.name) && $0.problem == nil
            }
            whole = wanted.completed(from: old?.settings)
        } else if wanted.mode == .durable, wanted.clearable == nil {
            // FLUSHALL keeps working when the empty prefix becomes durable.
            let old = try await read().view.rules.first {
                $0.isAt(wanted.name) && $0.mode == .durable
            }
            whole.clearable = old?.clears ?? wanted.name.isEmpty
        }
        return try await PrefixChange(setting: whole, in: self)
    }

    fileprivate func change(removing prefix: String, isDryRun: Bool) async throws -> PrefixChange {
        if prefix.isEmpty, try await !isBeforeUpgrade {
            throw APIError(
                .conflict,
                "no prefix encloses the empty one to take its keys: change its mode instead"
            )
        }
        if !isDryRun { try await establishDefault(beforeChanging: prefix) }
        return try await PrefixChange(removing: prefix, in: self)
    }

    private var isBeforeUpgrade: Bool {
        get async throws {
            try await caller.node.currentMetadata().level ?? .newest < .safeDefaults
        }
    }
}

extension PrefixRule {
    /// Without the placement, which the partitions have.
    fileprivate var settings: CachePrefixResource {
        var settings = CachePrefixResource(
            prefix,
            mode: .init(rawValue: mode.rawValue) ?? .volatile
        )
        (settings.keyspace, settings.delayMs, settings.partitions) = (keyspace, delayMs, partitions)
        (settings.compact, settings.clearable) = (compact, clearable)
        return settings
    }

    /// The placement is that of the first partition that exists.
    fileprivate func status(
        in stored: StoredRules,
        withSize: Bool
    ) async throws -> CachePrefixStatus {
        var settings = settings
        guard let keyspaces = try await stored.partitions(of: self) else {
            return CachePrefixStatus(settings)
        }
        let policy = keyspaces.existing.first?.policy ?? PlacementPolicy()
        settings.replicas = policy.replicas.map { Int64($0) } ?? CachePrefixResource.defaultReplicas
        (settings.regions, settings.leaderRegion) = (policy.regions, policy.leaderRegion)
        var status = CachePrefixStatus(settings)
        status.partitions.id = id
        status.partitions.missingPartitions = keyspaces.missing.map(TenantName.localName(of:))
        if withSize { status.partitions.bytes = try await keyspaces.byteCount() }
        return status
    }
}
