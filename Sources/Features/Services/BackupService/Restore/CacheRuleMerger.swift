internal import MartletBackup
internal import MartletController
internal import MartletFormats
internal import MartletHost
internal import MartletModel

/// Restores the cache's keyspace in place rule by rule, and keeps the durable prefixes that the backup lacks.
///
/// Replacing the whole keyspace would put their keys out of reach.
struct CacheRuleMerger: Sendable {
    private let restorer: Restorer
    private let keyspace: BackupCatalog.Keyspace
    private let tenant: BackupCatalog.Tenant
    private let record: TenantRecord

    /// Nil unless it is the cache's keyspace; a tenant can get its first durable prefix at any time.
    init?(
        _ restorer: Restorer,
        _ keyspace: BackupCatalog.Keyspace,
        of tenant: BackupCatalog.Tenant,
        in image: MetadataImage
    ) {
        guard keyspace.name == SystemKeyspaceName.cache.rawValue,
            let record = image.tenancy[name: tenant.name],
            image.keyspace(named: record.qualify(keyspace.name)) != nil
        else { return nil }
        (self.restorer, self.keyspace, self.tenant, self.record) = (
            restorer, keyspace, tenant, record
        )
    }

    /// A dry run reports the same, and changes nothing.
    func run() async throws {
        let saved = try await restorer.reader.rules(in: keyspace)
        let cache = try await LiveCache(of: record, in: restorer.cluster)
        let (rules, later) = try await merge(saved, into: cache)
        for rule in rules
        where !rule.partitions.isEmpty && !later.contains(where: rule.hasPrefix(of:)) {
            // The default rule is worth a note only if the backup has another mode for it.
            guard saved.first(where: rule.hasPrefix(of:))?.partitions.isEmpty ?? !rule.isDefault
            else { continue }
            restorer.job.note(
                "\(tenant.item(rule)) is durable and newer than the backup, so it stays as it is"
            )
        }
        guard !restorer.isDryRun else { return }
        let removed = cache.rules.filter { !rules.contains(where: $0.hasPrefix(of:)) }
        var changes: [RequestOp.Request] = removed.map {
            .requestDeleteRange(DeleteRangeRequest(key: $0.put.key))
        }
        changes += rules.filter { !cache.rules.contains($0) }.map { .requestPut($0.put) }
        if !cache.rules.allSatisfy(rules.contains) {
            changes.append(.requestPut(cache.restoreMark))
        }
        try restorer.checkOwnership(in: await restorer.cluster.metadata())
        try await cache.change(changes)
        for rule in later {
            try await PrefixRestorer(restorer: restorer, rule: rule, tenant: tenant).store()
        }
    }

    /// Returns the rules to store, and those that then displace an unused default; throws if one cannot return.
    @discardableResult
    func merge(
        _ saved: [CacheRule],
        into cache: LiveCache
    ) async throws -> (rules: [CacheRule], later: [CacheRule]) {
        let kept = cache.rules.filter { rule in
            !saved.contains(where: rule.partitions.isEmpty ? rule.hasPrefix(of:) : rule.isSame)
                && (!rule.partitions.isEmpty || rule.prefix.isEmpty)
        }
        var (rules, later) = (kept, [CacheRule]())
        for rule in saved {
            let other = kept.first { $0.hasPrefix(of: rule) || $0.sharesPartitions(with: rule) }
            let yields = rule.partitions.isEmpty || restorer.request.skipExisting == true
            if cache.rules.contains(where: rule.isSame) {
                if !cache.rules.contains(rule) { try await requireNoKeys(hiddenBy: rule, cache) }
                rules.append(rule)
            } else if tenant.durablePrefixes?.contains(where: rule.isSame) == true {
                // Its own `PrefixRestorer` follows, and displaces any rule that it has now.
                rules += other == nil ? cache.rules.filter(rule.hasPrefix(of:)) : []
            } else if try await cache.isUnusedDefault(other) {
                later.append(rule)
            } else if other == nil || !yields {
                try await requireRoom(for: rule, other, among: rules)
                try await requireNoKeys(hiddenBy: rule, cache)
                rules.append(rule)
            }
        }
        return (rules, later)
    }

    private func requireRoom(
        for rule: CacheRule,
        _ other: CacheRule?,
        among rules: [CacheRule]
    ) async throws {
        let fix = "first restore it with --cache-prefix and --replace"
        if let other {
            throw rule.refusal(
                "the durable prefix '\(other.prefix)' has been set since the backup",
                fix: fix
            )
        }
        let image = try await restorer.cluster.metadata()
        let present = image.keyspaces(of: record).compactMap(\.partition)
        guard rule.partitions.isEmpty || present.contains(where: rule.partitions.contains) else {
            throw rule.refusal("its partitions no longer exist", fix: fix)
        }
        guard rule.fits(among: rules) else {
            throw rule.refusal("the tenant has too many prefixes", fix: "remove one first")
        }
    }

    /// A replacement of the enclosing prefix does not help: the backup has these keys elsewhere, or not at all.
    private func requireNoKeys(hiddenBy rule: CacheRule, _ cache: LiveCache) async throws {
        let home = try await cache.ruleWithKeys(of: rule) { !$0.hasPrefix(of: rule) }
        guard let home else { return }
        throw rule.refusal(
            "it would hide keys that the prefix '\(home.prefix)' has now",
            fix:
                "first set it again with 'martlet cache prefix set', which keeps them"
        )
    }
}

extension BackupReader {
    /// The rules in a copy of the cache's keyspace, sorted by prefix.
    func rules(in keyspace: BackupCatalog.Keyspace) async throws -> [CacheRule] {
        var rules: [ByteSlice: CacheRule] = [:]
        try await forEachVersion(in: keyspace) { version in
            let entry = KeyValue(key: version.key, value: version.value)
            rules[version.key] = version.isTombstone ? nil : CacheRule(entry)
        }
        return rules.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Versions come oldest first.
    func forEachVersion(
        in keyspace: BackupCatalog.Keyspace,
        _ visit: (ImportedVersion) -> Void
    ) async throws {
        var (joiner, decoder) = (KeyspaceJoiner(keyspace), KeyspaceFileDecoder())
        try await forEach(keyspace.chunks) { _, bytes in
            for case .version(let version) in try decoder.append(joiner.join(bytes)) {
                visit(version)
            }
        }
        try decoder.finish()
    }
}
