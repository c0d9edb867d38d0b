internal import MartletAPIKit
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletResources
internal import MartletSessions
internal import MartletSystemKeyspaces

/// One change of a prefix's mode or settings, from its checks and its plan to its last step.
///
/// Partitions are created or restored before their rule is stored, and dropped before it is removed. A
/// rule therefore never lets an unfinished change lose writes, and repeating the request finishes it.
struct PrefixChange: Sendable {
    /// Nil makes the prefix volatile.
    let rule: PrefixRule?

    private let wanted: CachePrefixResource
    private let stored: StoredRules
    private let view: PrefixView
    private let old: PrefixRule?
    private let isRestore: Bool

    /// The partitions of `rule`, and those of `old` if they are to be dropped.
    private let partitions: PartitionKeyspaces?
    private let dropped: PartitionKeyspaces?

    private var prefix: String { wanted.name }
    private var caller: Caller { stored.caller }
    private var isCreation: Bool { partitions != nil && !isRestore && old?.id == nil }

    /// Takes settings that are valid, or volatile.
    init(setting wanted: CachePrefixResource, in stored: StoredRules) async throws {
        var rule = try PrefixRule(wanted)
        let view = try await stored.read().view
        let old = view.rules.first { $0.isAt(wanted.name) }
        if wanted.mode == .durable, let count = old?.partitions {
            guard wanted.partitions ?? count == count else {
                throw APIError(
                    .conflict,
                    "prefix '\(wanted.name)' has \(count) partitions, and their number cannot be "
                        + "changed: leave it out, or copy the keys to another prefix"
                )
            }
            rule?.partitions = count
            rule?.id = old?.id
        }
        try await self.init(rule, wanted, stored, view, isRestore: false)
    }

    /// Gives a prefix back its partitions from the trash, or with `id` and `count` any that have no rule.
    init(restoring prefix: String, id: UInt64?, count: Int?, in stored: StoredRules) async throws {
        let view = try await stored.read().view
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
        dropped = rule?.id == old?.id ? nil : try await stored.partitions(of: old)
        (self.rule, self.wanted, self.stored, self.view) = (rule, wanted, stored, view)
        (self.old, self.isRestore) = (old, isRestore)
    }

    /// The prefix's own durable rule, or the one that it had; throws if the answer could be the wrong one.
    private static func restorable(
        _ prefix: String,
        id: UInt64?,
        in view: PrefixView,
        _ stored: StoredRules
    ) async throws -> PrefixRule? {
        var former: [PrefixRule] = []
        for rule in view.removed where rule.isAt(prefix) && (id == nil || rule.durable?.id == id) {
            if try await stored.partitions(of: rule)?.hasRemains == true { former.append(rule) }
        }
        let ids = LossPlan.excerpt(of: former.compactMap(\.id))
        if let current = view.rules.first(where: { $0.isAt(prefix) && $0.mode == .durable }) {
            let isWhole = try await stored.partitions(of: current)?.missing.isEmpty == true
            guard id.map({ $0 == current.durable?.id }) ?? (!isWhole || former.isEmpty) else {
                throw APIError(
                    .conflict,
                    "prefix '\(prefix)' is durable with other partitions: make it volatile, "
                        + "and then restore it by its earlier ID" + (ids.isEmpty ? "" : ", \(ids)")
                )
            }
            return current
        }
        guard former.count <= 1 else {
            throw APIError(
                .conflict,
                "prefix '\(prefix)' was removed several times: choose an ID among \(ids); "
                    + "'martlet trash list' has them in the names of their partitions"
            )
        }
        return former.first
    }

    /// Fails as the change would; a plan of `apply` may create the keyspace, or change the limits, first.
    func check(ignoresKeyspace: Bool = false, ignoresLimits: Bool = false) async throws {
        if let rule, rule.mode != .durable { try await authorize(backing: rule, ignoresKeyspace) }
        try await dropped?.checkDeletion()
        if isRestore { try await partitions?.restore(isDryRun: true) }
        guard !ignoresLimits else { return }
        if isCreation {
            try await partitions?.checkCreation(wanted.policy)
        } else {
            try await partitions?.place(as: wanted, isDryRun: true)
        }
    }

    /// Volatile keys can be evicted at any time, so dropping them needs no consent.
    func plan() async throws -> LossPlan {
        let verb = isRestore ? "restore prefix '\(prefix)' as" : "make prefix '\(prefix)'"
        var plan = LossPlan("\(verb) \(wanted.mode.rawValue)")
        if let old, old.mode != .durable, old.keyspace != rule?.keyspace {
            plan.effects.append(
                "the cache stops serving the keys under '\(prefix)' from keyspace \(old.keyspace), which keeps them"
                    + (partitions == nil ? "" : "; they are not copied")
            )
        }
        if partitions != nil, old?.id == nil {
            let keys = prefix.isEmpty ? "all volatile keys" : "the volatile keys under '\(prefix)'"
            plan.effects.append(
                "\(keys) are dropped" + (isRestore ? "" : ", and the prefix begins empty")
            )
        }
        if let rule, rule.compacts,
            !view.rules.contains(where: { $0.compacts && $0.keyspace == rule.keyspace })
        {
            plan.effects.append(
                "the cache discards the history of all of keyspace \(rule.keyspace)"
            )
        }
        guard let dropped else { return plan }
        let size =
            try await dropped.byteCount().map { "\($0) bytes" } ?? "an unknown number of bytes"
        let recovery = Recoverability(
            retention: try await caller.refreshed().metadata.trashRetention
        )
        plan.add(
            .loss,
            CachePrefixResource.dataRisk,
            "the durable keys under '\(prefix)' are deleted, \(size); \(recovery.sentence)",
            fix: "keep the mode durable"
        )
        return plan
    }

    func perform() async throws {
        try await dropped?.drop()
        if isRestore { try await partitions?.restore(isDryRun: false) }
        if isCreation, let partitions {
            try await create(partitions)
        } else {
            try await partitions?.place(as: wanted, isDryRun: false)
            try await stored.store(rule, at: prefix, replacing: old)
        }
        let owner = stored.isOwn ? "" : " of tenant \(stored.tenant.name)"
        let loss = dropped == nil ? "" : ", deleting durable ID \(old?.id ?? "")"
        caller.audit(
            isRestore ? "RestoreCachePrefix" : "SetCachePrefix",
            "cache prefix \(prefix)\(owner): \(rule?.summary ?? "volatile")\(loss)",
            .succeeded
        )
        try await stored.awaitNodes()
    }

    private func create(_ partitions: PartitionKeyspaces) async throws {
        var isStoring = false
        do {
            try await partitions.create(wanted.policy)
            isStoring = true
            try await stored.store(rule, at: prefix, replacing: old)
        } catch {
            // A write whose outcome is unknown may yet commit, and its partitions may then get keys.
            let isRefused = [.conflict, .forbidden, .throttled].contains(APIError(error).code)
            if !isStoring || isRefused { await partitions.discard() }
            throw error
        }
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
    /// The rule of a new prefix with the defaults filled in; nil for a volatile one.
    init?(_ wanted: CachePrefixResource) throws(APIError) {
        guard let mode = Mode(rawValue: wanted.mode.rawValue) else { return nil }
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
        guard let id, let partitions else { return "\(mode.rawValue) to keyspace \(keyspace)" }
        return "durable, ID \(id), \(partitions) partitions" + (clears ? ", clearable" : "")
    }
}
