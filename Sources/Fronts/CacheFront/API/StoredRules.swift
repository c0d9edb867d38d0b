internal import FoundationEssentials
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletResilience
internal import MartletResources

/// One tenant's prefix rules, as a caller reads and writes them; it checks no ACLs within the tenant.
struct StoredRules: Sendable {
    private static let attemptsMax = 5

    /// The records of removed prefixes that one change deletes once their partitions are gone.
    private static let sweptPerChange = 8

    let tenant: TenantRecord
    let caller: Caller
    let node: CacheNode
    let cache: LocalCache
    let views: ViewCache<PrefixView>

    /// Nil is the caller's tenant, and only a cluster admin may name another.
    init(
        of name: String?,
        for caller: Caller,
        _ node: CacheNode,
        _ cache: LocalCache
    ) async throws(APIError) {
        let name = name ?? caller.tenantName
        if name != caller.tenantName { try caller.requireClusterAdmin(toUse: name) }
        guard let views = node.views else {
            throw APIError(.unavailable, "the node is shutting down")
        }
        guard let tenant = await caller.node.metadata()?.tenancy[name: name] else {
            throw APIError(.notFound, "there is no tenant '\(name)'")
        }
        (self.tenant, self.caller, self.node, self.cache, self.views) = (
            tenant, caller, node, cache, views
        )
    }

    var isOwn: Bool { tenant.id == caller.identity.tenant }

    func read() async throws -> ViewSnapshot<PrefixView> {
        try await views.current(
            as: isOwn ? caller.identity : .maintenance(in: tenant.id),
            from: caller.host
        )
    }

    /// Nil if the empty prefix has a rule.
    func defaultRule(in view: PrefixView) async throws -> DefaultRule? {
        guard view.rules.first?.prefix.isEmpty != true else { return nil }
        return DefaultRule(
            among: view.rules,
            of: tenant,
            in: try await caller.node.currentMetadata()
        )
    }

    /// The stored rules, and the default rule if it is due.
    func effective(_ view: PrefixView) async throws -> [PrefixRule] {
        try await [defaultRule(in: view)?.rule].compactMap(\.self) + view.rules
    }

    /// Precedes a change of `prefix`, whose keys may come from the `DefaultRule`.
    ///
    /// The empty prefix of a tenant that has had no keys needs no partition only to give it up again.
    func establishDefault(beforeChanging prefix: String) async throws {
        let snapshot = try await read()
        guard let due = try await defaultRule(in: snapshot.view)?.rule else { return }
        let image = await caller.node.metadata()
        let partition = image?.keyspace(
            named: tenant.qualify(DurablePartition.ofDefault.keyspaceName)
        )
        guard !prefix.isEmpty || due != .standard || partition != nil else { return }
        try await DefaultRule.store(due, after: snapshot, of: tenant, in: views.keyspace)
    }

    /// Holds while no rule has been written, and no move has begun.
    static func unchanged(since snapshot: ViewSnapshot<PrefixView>) -> [Compare] {
        // A keyspace that does not exist yet will begin at revision 1.
        let next = max(1, snapshot.revision) + 1
        return [
            (ByteSlice(PrefixRule.storedPrefix), ByteSlice("prefixes0")), (RuleLayout.key, .empty),
        ].map {
            Compare(
                result: .less,
                target: .mod,
                key: $0,
                targetUnion: .modRevision(next),
                rangeEnd: $1
            )
        }
    }

    /// The partitions of a durable rule in the current metadata, which is newer than the rule.
    func partitions(of rule: PrefixRule?) async throws -> PartitionKeyspaces? {
        guard rule?.durable != nil else { return nil }
        let image = try await caller.node.currentMetadata()
        return PartitionKeyspaces(
            of: rule,
            in: image.tenancy[tenant.id] ?? tenant,
            image,
            for: caller
        )
    }

    /// Stores a rule, or removes it for nil, unless `old` has become or stopped being a durable one.
    func store(_ rule: PrefixRule?, at prefix: String, replacing old: PrefixRule?) async throws {
        let conflict = APIError(
            .conflict,
            "the prefixes are being changed by another request: try again"
        )
        try await Retry.run(attempts: Self.attemptsMax, after: conflict) {
            let snapshot = try await read()
            let current = snapshot.view.rules.first { $0.isAt(prefix) }
            guard current?.id == old?.id else {
                throw APIError(.conflict, "another request has just changed the prefix: try again")
            }
            try Self.check(rule, at: prefix, against: snapshot.view.rules)
            guard current != rule else { return }
            try await requireNoRestore()
            guard snapshot.view.layout.move == nil else {
                throw APIError(.conflict, "keys are being moved: try again when that has finished")
            }
            var writes =
                try await [Self.write(rule, to: PrefixRule.storedPrefix + prefix)]
                + removalRecords(from: old, to: rule, in: snapshot.view)
            // Without a move, only a restore gives a prefix other partitions; this stops a mirror.
            if let old, old.id != rule?.id {
                let mark = PutRequest(key: "restored", value: ByteSlice("\(snapshot.revision)"))
                writes.append(RequestOp(request: .requestPut(mark)))
            }
            // A full storage quota must not keep a tenant from deleting or restoring its data.
            // The keyspace could not tell an anonymous caller's write from a direct one.
            let isMetered = isOwn && rule?.id == old?.id && !caller.identity.isAnonymous
            let response = try await views.keyspace.write(
                as: isMetered ? caller.identity : .maintenance(in: tenant.id),
                from: caller.host
            ) {
                try await caller.confirmUnchanged()
                return try await $0.call(
                    TxnRequest(compare: Self.unchanged(since: snapshot), success: writes)
                )
            }
            guard response.succeeded else { throw conflict }
        }
    }

    static func check(
        _ rule: PrefixRule?,
        at prefix: String,
        against rules: [PrefixRule]
    ) throws(APIError) {
        let others = rules.filter { !$0.isAt(prefix) }
        guard let rule else {
            guard others.count == rules.count else { return }
            throw APIError(.notFound, "the prefix '\(prefix)' has no rule")
        }
        if let id = rule.durable?.id, let other = others.first(where: { $0.durable?.id == id }) {
            throw APIError(.conflict, "these partitions belong to the prefix '\(other.prefix)'")
        }
        let limit = CachePrefixResource.countMax
        guard prefix.isEmpty || others.count(where: { !$0.prefix.isEmpty }) < limit else {
            throw APIError(
                .conflict,
                "a tenant can have at most \(limit) prefixes besides the empty one"
            )
        }
    }

    /// Returns once every node that is not silent holds the tenant's commands back until it has the rules.
    func awaitNodes() async throws(APIError) {
        node.suspendRules(of: tenant.id)
        // A node that is stopping or starting sends heartbeats for longer than it answers.
        for _ in 0..<Self.attemptsMax where await cache.announceRules(of: tenant.id) { return }
        throw APIError(
            .unavailable,
            "the change is stored, but not all nodes have it yet",
            outcome: .executed
        )
    }

    /// A restore has checked the backup against the rules that it found.
    func requireNoRestore() async throws {
        let image: MetadataImage = try await caller.node.currentMetadata()
        guard let job = UnfinishedRestore(of: tenant.id, in: image)?.job else { return }
        throw APIError(
            .conflict,
            "the prefixes cannot change while restore \(job) is unfinished: wait for it, or if it has "
                + "failed, have a cluster admin run 'martlet backup resume \(job)' or 'martlet backup cancel \(job)'"
        )
    }

    /// Remembers a durable rule that ends while its partitions are in the trash, and forgets useless ones.
    private func removalRecords(
        from old: PrefixRule?,
        to rule: PrefixRule?,
        in view: PrefixView
    ) async throws -> [RequestOp] {
        let ended = old?.id == rule?.id ? nil : old
        guard ended?.durable != nil || !view.removed.isEmpty else { return [] }
        let image = try await caller.node.currentMetadata()
        let left = Set(
            image.keyspaces(of: tenant, includingDeleted: true).compactMap(\.partition?.prefixID)
        )
        func isRestorable(_ former: PrefixRule) -> Bool {
            former.id != rule?.id && former.durable.map { left.contains($0.id) } == true
        }
        let useless = view.removed.filter { !isRestorable($0) }.prefix(Self.sweptPerChange)
        var writes = try useless.map {
            try Self.write(nil, to: PrefixRule.removedPrefix + ($0.id ?? ""))
        }
        if let ended, let id = ended.id, isRestorable(ended) {
            writes.append(try Self.write(ended, to: PrefixRule.removedPrefix + id))
        }
        return writes
    }

    static func write(_ rule: PrefixRule?, to name: String) throws -> RequestOp {
        let key = ByteSlice(name)
        guard let rule else {
            return RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        }
        let value = ByteSlice(Array(try JSON.encode(rule)))
        return RequestOp(request: .requestPut(PutRequest(key: key, value: value)))
    }
}
