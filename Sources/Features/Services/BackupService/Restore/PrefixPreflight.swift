internal import MartletBackup
internal import MartletController
internal import MartletHost

/// Refuses a restore whose prefixes would lose or hide keys, because they differ from the tenant's.
///
/// A restore moves no keys. So each key of the backup must end under the rule that it had then, and
/// each present durable key must keep its prefix, so that a failure or an undo finds it there.
struct PrefixPreflight {
    let restorer: Restorer

    /// What the plan restores.
    let tenant: BackupCatalog.Tenant

    /// All that the backup has of the tenant.
    let original: BackupCatalog.Tenant?

    /// Nil if the tenant has no rules.
    let cache: LiveCache?
    let image: MetadataImage

    private var restored: [CacheRule] { tenant.durablePrefixes ?? [] }
    private var isReplacement: Bool { restorer.request.replace == true }

    func run() async throws {
        try requireWholePrefixes()
        let keyspace = tenant.cacheKeyspace
        let isBeforeUpgrade = image.level ?? .newest < .safeDefaults
        guard keyspace != nil || !restored.isEmpty, cache != nil || isBeforeUpgrade else { return }
        let readable = await readRules(in: keyspace ?? original?.cacheKeyspace)
        let saved = readable ?? original?.durablePrefixes ?? []
        // Restoring the cache's keyspace removes the newer prefixes that are not durable.
        let staying = (cache?.rules ?? []).filter { other in
            !restored.contains(where: other.hasPrefix(of:))
                && (keyspace == nil || !other.partitions.isEmpty)
        }
        if isBeforeUpgrade {
            try requireOldShapes(of: keyspace == nil ? restored : saved, besides: staying)
        }
        guard let cache else { return }
        if let keyspace, readable != nil {
            try await CacheRuleMerger(restorer, keyspace, of: tenant, in: image)?
                .merge(saved, into: cache)
        }
        for rule in restored { try await check(rule, besides: staying, in: cache) }
        guard isReplacement, keyspace == nil else { return }
        for rule in saved where !restored.contains(where: rule.hasPrefix(of:)) {
            try await requireNoKeys(ofUnselected: rule, in: cache)
        }
    }

    /// A single partition could have keys that belong to other prefixes by now, or no prefix at all.
    private func requireWholePrefixes() throws(CLIError) {
        guard restorer.request.keyspace != nil,
            let partition = tenant.keyspaces.first.flatMap({
                DurablePartition(keyspaceName: $0.name)
            })
        else { return }
        let owner: String = tenant.name == TenantName.ofDefault ? "" : " --tenant \(tenant.name)"
        throw CLIError(
            failure: "nothing was restored",
            cause: "that keyspace is partition \(partition.index) of a durable cache prefix",
            fix:
                "select the prefix with --cache-prefix PREFIX\(owner); --skip-existing restores only its missing partitions"
        )
    }

    /// Nil if they are damaged, which the verification reports if they are to be restored.
    private func readRules(in keyspace: BackupCatalog.Keyspace?) async -> [CacheRule]? {
        guard let keyspace else { return nil }
        return try? await restorer.reader.rules(in: keyspace)
    }

    private func requireOldShapes(of rules: [CacheRule], besides others: [CacheRule]) throws {
        let newer = rules.first { rule in
            rule.partitions.isEmpty && !rule.isBacked
                || (rules + others).contains {
                    !$0.hasPrefix(of: rule) && ($0.encloses(rule) || rule.encloses($0))
                }
        }
        guard let newer else { return }
        throw newer.refusal(
            "prefixes can be nested or volatile only once the cluster's upgrade is finalized",
            fix: "finalize the upgrade first"
        )
    }

    private func check(
        _ rule: CacheRule,
        besides staying: [CacheRule],
        in cache: LiveCache
    ) async throws {
        let prefix = PrefixRestorer(restorer: restorer, rule: rule, tenant: tenant)
        try await prefix.check(cache)
        try await prefix.requireNoKeys(under: staying.filter(rule.encloses))
        // An earlier attempt may have restored the enclosing rule.
        guard !isReplacement, !restorer.record.hasBegun,
            let home = cache.rules.last(where: { $0.encloses(rule) }), home.partitions.isEmpty
        else { return }
        throw rule.refusal(
            "it would hide any keys that the prefix '\(home.prefix)', which is not durable, has under it",
            fix: "give them up with --replace"
        )
    }

    /// Throws if the keys of a prefix that has been removed since would go with those of a replaced one.
    private func requireNoKeys(ofUnselected rule: CacheRule, in cache: LiveCache) async throws {
        guard let outer = restored.first(where: { $0.encloses(rule) }) else { return }
        let home = cache.rules.last { $0.encloses(rule) }
        // Only partitions can be searched.
        var isLost = home.map { $0.partitions.isEmpty && $0.encloses(outer) } ?? false
        if !isLost, !cache.rules.contains(rule) {
            isLost = try await cache.ruleWithKeys(of: rule) { $0.encloses(outer) } != nil
        }
        guard isLost else { return }
        throw outer.refusal(
            "the keys under '\(rule.prefix)' would be lost, because the backup has that as a prefix of its own",
            fix:
                "first run \"martlet cache prefix set '\(rule.prefix)' --mode durable\", which keeps them"
        )
    }
}

extension BackupCatalog.Tenant {
    /// The keyspace that holds the rules.
    var cacheKeyspace: BackupCatalog.Keyspace? {
        keyspaces.first { $0.name == SystemKeyspaceName.cache.rawValue }
    }
}
