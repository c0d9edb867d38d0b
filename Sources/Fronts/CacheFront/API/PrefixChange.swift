internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources

/// One change of a prefix's mode or settings, from its checks and its plan to its last step.
///
/// Partitions are created or restored before anything refers to them. If keys change their home, the request only
/// stores the move and waits for it, so the outcome does not depend on the requester.
struct PrefixChange: Sendable {
    /// Nil removes the prefix's rule.
    let rule: PrefixRule?

    private let wanted: CachePrefixResource
    private let stored: StoredRules
    private let view: PrefixView
    private let old: PrefixRule?
    private let isRestore: Bool
    private let partitions: PartitionKeyspaces?

    /// Nil if no keys can change their home; in a restore, they do not follow.
    private let move: PrefixMove?

    private var prefix: String { wanted.name }
    private var caller: Caller { stored.caller }
    private var isCreation: Bool { partitions != nil && !isRestore && old?.id != rule?.id }

    /// The durable rule whose partitions a restore moves to the trash.
    private var displaced: PrefixRule? {
        isRestore && old?.durable != nil && old?.id != rule?.id ? old : nil
    }

    /// Takes settings that are valid.
    init(setting wanted: CachePrefixResource, in stored: StoredRules) async throws {
        var (rule, wanted) = (try PrefixRule(wanted), wanted)
        let view = try await stored.settledView()
        let old = view.rules.first { $0.isAt(wanted.name) }
        if wanted.mode == .durable, let old, old.mode == .durable {
            if wanted.partitions ?? old.partitions == old.partitions {
                (rule.partitions, rule.id) = (old.partitions, old.id)
            } else if let policy = try await stored.partitions(of: old)?.existing.first?.policy {
                wanted.replicas = wanted.replicas ?? policy.replicas.map { Int64($0) }
                wanted.regions = wanted.regions ?? policy.regions
                wanted.leaderRegion = wanted.leaderRegion ?? policy.leaderRegion
            }
        }
        try await self.init(rule, wanted, stored, view, isRestore: false)
    }

    init(removing prefix: String, in stored: StoredRules) async throws {
        let wanted = CachePrefixResource(prefix, mode: .volatile)
        try await self.init(nil, wanted, stored, stored.settledView(), isRestore: false)
    }

    /// Gives a prefix back its partitions from the trash, or with `id` and `count` any that have no rule.
    init(restoring prefix: String, id: UInt64?, count: Int?, in stored: StoredRules) async throws {
        let view = try await stored.settledView()
        var wanted = CachePrefixResource(prefix, mode: .durable)
        wanted.partitions = count
        var rule = try await Self.restorable(prefix, id: id, in: view, stored)
        if rule == nil, let id, count != nil {
            rule = try PrefixRule(wanted)
            rule?.id = String(id, radix: 16)
        }
        guard let rule else {
            throw APIError(
                .notFound,
                "the trash has no durable prefix '\(prefix)': restore it from a backup, or give "
                    + "the ID and the number of partitions that have lost their prefix"
            )
        }
        try await self.init(rule, wanted, stored, view, isRestore: true)
        guard count == nil || count == rule.partitions, partitions?.hasExtraPartition == false
        else {
            throw APIError(.conflict, "that is not the number of partitions that the prefix had")
        }
        let restored = partitions?.trashed.map(\.deletion.name) ?? []
        let lost = partitions?.missing.filter { !restored.contains($0) } ?? []
        guard lost.isEmpty else {
            throw APIError(
                .conflict,
                "the trash lacks \(LossPlan.excerpt(of: lost)): restore the prefix from a backup, "
                    + "or give up their keys with 'martlet keyspace create NAME'"
            )
        }
    }

    private init(
        _ rule: PrefixRule?,
        _ wanted: CachePrefixResource,
        _ stored: StoredRules,
        _ view: PrefixView,
        isRestore: Bool
    ) async throws {
        try StoredRules.check(rule, at: wanted.name, against: view.rules)
        let old = view.rules.first { $0.isAt(wanted.name) }
        partitions = try await stored.partitions(of: rule)
        move = try await stored.move(wanted.name, to: rule, in: view)
        (self.rule, self.wanted, self.stored, self.view) = (rule, wanted, stored, view)
        (self.old, self.isRestore) = (old, isRestore)
    }

    /// The prefix's own rule if that lacks partitions, and otherwise the latest one in the trash.
    private static func restorable(
        _ prefix: String,
        id: UInt64?,
        in view: PrefixView,
        _ stored: StoredRules
    ) async throws -> PrefixRule? {
        let current: PrefixRule? = view.rules.first { $0.isAt(prefix) && $0.mode == .durable }
        let isWhole: Bool = try await stored.partitions(of: current)?.missing.isEmpty == true
        if let current, id.map({ $0 == current.durable?.id }) ?? !isWhole { return current }
        for rule in view.removed
        where rule.isAt(prefix) && rule.id != current?.id && (id == nil || rule.durable?.id == id) {
            guard try await stored.partitions(of: rule)?.hasRemains == true else { continue }
            guard let newer = view.rule(addedInside: rule) else { return rule }
            throw APIError(
                .conflict,
                "prefix '\(newer.prefix)' is newer than the partitions in the trash, and could hide "
                    + "some of their keys: remove it first"
            )
        }
        guard current != nil, id == nil else { return nil }
        throw APIError(
            .conflict,
            "prefix '\(prefix)' has all its partitions, and the trash has no others: "
                + "restore older keys from a backup"
        )
    }

    /// Fails as the change would; a plan of `apply` may create the keyspace, or change the limits, first.
    func check(ignoresKeyspace: Bool = false, ignoresLimits: Bool = false) async throws {
        if let rule, rule.isBacked { try await authorize(backing: rule, ignoresKeyspace) }
        if let move { try await isRestore ? checkHiding(move) : checkHomes(of: move) }
        if isRestore { try await partitions?.restore(isDryRun: true) }
        try await stored.partitions(of: displaced)?.drop(isDryRun: true)
        guard !ignoresLimits else { return }
        if isCreation {
            try await partitions?.checkCreation(wanted.policy)
        } else {
            try await partitions?.place(as: wanted, isDryRun: true)
        }
    }

    func plan() async throws -> LossPlan {
        let verb = isRestore ? "restore prefix '\(prefix)' as" : "make prefix '\(prefix)'"
        var plan = LossPlan(
            rule.map { "\(verb) \($0.mode.rawValue)" } ?? "remove prefix '\(prefix)'"
        )
        if let rule, rule.compacts,
            !view.rules.contains(where: { $0.compacts && $0.keyspace == rule.keyspace })
        {
            plan.effects.append(
                "the cache discards the history of all of keyspace \(rule.keyspace)"
            )
        }
        if let count = (isCreation ? rule : move?.legs[0].target)?.partitions, count > 1, !isRestore
        {
            plan.effects.append(
                "with \(count) partitions, the keys of a script, or of a command such as RENAME, LMOVE or "
                    + "SUNION, need the same hash tag, such as {user1}; MULTI, MGET, MSET and DEL need none"
            )
        }
        try await addKeyspaceRisk(to: &plan)
        if displaced != nil {
            plan.add(
                .loss,
                CachePrefixResource.dataRisk,
                "the keys that prefix '\(prefix)' has now go to the trash, and the partitions "
                    + "with ID \(rule?.id ?? "") take their place",
                fix: "keep the prefix as it is"
            )
        }
        guard let move else { return plan }
        guard !isRestore else {
            if move.usesMemory {
                plan.effects.append(
                    "the keys that the cache now has under '\(prefix)' are not copied"
                )
            }
            return plan
        }
        plan.effects += move.effects
        let weakened = move.keys { $0.source.mode == .durable && $0.target.mode == .volatile }
        if (try? await stored.hasKeys(weakened)) != false {
            plan.add(
                .loss,
                CachePrefixResource.dataRisk,
                "durable keys under '\(prefix)' become volatile, and a node's failure then loses them",
                fix: "keep the mode durable"
            )
        }
        return plan
    }

    func perform() async throws {
        if isRestore { try await restorePartitions() }
        if !isCreation { try await partitions?.place(as: wanted, isDryRun: false) }
        let moving = isRestore ? nil : move
        var isStoring = false
        do {
            if isCreation { try await partitions?.create(wanted.policy) }
            isStoring = true
            if let moving {
                try await stored.begin(moving, after: view.layout)
            } else {
                try await stored.store(rule, at: prefix, replacing: old)
            }
        } catch {
            // A write whose outcome is unknown may yet commit, and its partitions may then get keys.
            let isRefused = [.conflict, .forbidden, .throttled].contains(APIError(error).code)
            if isCreation, let created = rule?.durable, !isStoring || isRefused {
                let (tenant, node) = (stored.tenant.id, caller.node)
                await Runtime.task {
                    await PartitionKeyspaces.discard(created, of: tenant, on: node)
                }.value
            }
            throw error
        }
        let owner = stored.isOwn ? "" : " of tenant \(stored.tenant.name)"
        caller.audit(
            isRestore ? "RestoreCachePrefix" : "SetCachePrefix",
            "cache prefix \(prefix)\(owner): \(rule?.summary ?? "removed")",
            .succeeded
        )
        if let moving { try await stored.awaitEnd(of: moving) }
        // A node with the former rules could still refuse a command by itself.
        try await stored.awaitNodes()
        try await stored.partitions(of: displaced)?.drop(isDryRun: false)
    }

    /// Partitions that take the place of others have missed the changes of their watched keys.
    private func restorePartitions() async throws {
        try await partitions?.restore(isDryRun: false)
        guard displaced != nil, let returning = rule?.durable,
            try await caller.node.currentMetadata().level ?? .newest >= .safeDefaults
        else { return }
        try await stored.cache.endWatches(in: returning, of: stored.tenant.id)
    }

    /// A keyspace keeps its keys when a prefix leaves it, and nothing tells those from etcd clients' own.
    ///
    /// This does not use `move`, which is nil where the cache has no keys to bring.
    private func addKeyspaceRisk(to plan: inout LossPlan) async throws {
        guard let leg = PrefixMove(prefix, to: rule, among: view.rules)?.legs.first,
            leg.target.isBacked,
            try await stored.keyspace(
                leg.target.keyspace,
                hasKeysUnder: prefix,
                besides: leg.nested
            )
        else { return }
        let exceptions: String =
            leg.nested.isEmpty
            ? "" : ", except under " + leg.nested.map { "'\($0)'" }.joined(separator: " and ")
        plan.add(
            .loss,
            CachePrefixResource.keyspaceRisk,
            "Redis clients would get the keys that keyspace \(leg.target.keyspace) already has under "
                + "'\(prefix)', even those that they have deleted since it last backed them",
            fix:
                "if those are old copies that nobody needs, delete them from the keyspace\(exceptions)"
        )
    }

    private func checkHomes(of move: PrefixMove) async throws {
        for home in move.sources + move.targets where home != rule {
            guard let keyspaces = try await stored.partitions(of: home) else { continue }
            guard keyspaces.missing.isEmpty else {
                let names = LossPlan.excerpt(of: keyspaces.missing)
                throw APIError(
                    .conflict,
                    "prefix '\(home.prefix)' lacks \(names): restore the prefix, or give up "
                        + "their keys with 'martlet keyspace create NAME'"
                )
            }
            if home == old { try await keyspaces.drop(isDryRun: true) }
        }
    }

    private func checkHiding(_ move: PrefixMove) async throws {
        let hidden: KeyFilter = move.keys { $0.source.mode == .durable && $0.source != old }
        guard try await stored.hasKeys(hidden) else { return }
        throw APIError(
            .conflict,
            "the restored prefix would hide the durable keys that exist under '\(prefix)': "
                + "delete or rename them first"
        )
    }

    /// A rule sends other users' writes to a keyspace, so it takes an admin who may use that keyspace.
    private func authorize(backing rule: PrefixRule, _ ignoresKeyspace: Bool) async throws {
        for operation in [ACLOperation.read, .write] + (rule.compacts ? [.alter] : [])
        where stored.isOwn {
            try caller.require(operation, .keyspace(rule.keyspace), as: "keyspace \(rule.keyspace)")
        }
        guard !ignoresKeyspace else { return }
        let peer = SessionPeer(host: caller.host, isLoopback: false)
        let client =
            stored.isOwn
            ? caller.client : caller.node.client(as: .maintenance(in: stored.tenant.id), from: peer)
        // This fails if the keyspace does not exist, or has users of its own that would exclude the cache.
        try await client.keyspace(rule.keyspace).call(
            RangeRequest(key: KeyspaceCalls.fenceKey, countOnly: true)
        )
    }
}

extension PrefixRule {
    /// The rule of a new prefix with the defaults filled in.
    init(_ wanted: CachePrefixResource) throws(APIError) {
        let mode = Mode(rawValue: wanted.mode.rawValue) ?? .volatile
        let isDurable = mode == .durable
        self.init(
            prefix: wanted.name,
            mode: mode,
            keyspace: wanted.keyspace ?? "",
            delayMs: wanted.delayMs
                ?? (mode == .writeBack ? CachePrefixResource.defaultDelayMs : nil),
            compact: wanted.compact == true ? true : nil,
            clearable: wanted.clearable == true ? true : nil,
            partitions: wanted.partitions
                ?? (isDurable ? CachePrefixResource.defaultPartitions : nil),
            id: isDurable ? String(Runtime.random(in: 1...UInt64.max), radix: 16) : nil
        )
        if let problem { throw APIError(.invalidRequest, problem) }
    }

    /// For the audit log.
    fileprivate var summary: String {
        guard let id, let partitions else {
            return mode.rawValue + (isBacked ? " to keyspace \(keyspace)" : "")
        }
        return "durable, ID \(id), \(partitions) partitions" + (clears ? ", clearable" : "")
    }
}

extension PrefixMove {
    /// What changes for clients; the keys of database 0 stand for all unless only others move.
    fileprivate var effects: [String] {
        let source: PrefixRule = legs[0].source
        var effects = ["the keys under '\(prefix)' are kept, and move while they are served"]
        if !prefix.isEmpty, rule != nil, !source.isAt(prefix) {
            effects.append(
                "a command, script or transaction may then get CROSSSLOT if it also uses keys outside '\(prefix)'"
            )
        }
        if source.isBacked {
            effects.append(
                "keyspace \(source.keyspace) keeps its keys, which the cache no longer changes"
            )
        }
        return effects
    }
}
