internal import MartletBackup
internal import MartletBytes
internal import MartletController
internal import MartletKeyspaceModel
internal import MartletKeyspaceWire
internal import MartletResources

/// Restores the cache's keyspace in place rule by rule, and keeps the durable prefixes that the backup lacks.
///
/// Replacing the whole keyspace would make those volatile, and lose the writes that follow.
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
        let (cluster, saved) = (restorer.cluster, try await savedRules())
        let (current, revision) = try await cluster.cacheRules(of: record)
        let kept = current.filter { !$0.partitions.isEmpty && !saved.contains(where: $0.isSame) }
        var rules = kept
        for rule in saved {
            let other = kept.first(where: rule.excludes)
            if other == nil, rules.count < CachePrefixResource.countMax {
                rules.append(rule)
                continue
            }
            // `PrefixRestorer` reports the durable prefixes that it cannot store.
            guard restorer.isDryRun || tenant.durablePrefixes?.contains(where: rule.isSame) != true
            else { continue }
            let cause = other.map {
                "the durable prefix '\($0.prefix)' has been set since the backup"
            }
            restorer.report.fail(tenant.item(rule), cause ?? "the tenant has too many prefixes")
        }
        for rule in kept {
            restorer.job.note(
                "\(tenant.item(rule)) is durable and newer than the backup, so it stays as it is"
            )
        }
        guard !restorer.isDryRun else { return }
        let keys = Set(rules.map(\.put.key))
        let removed = current.map(\.put.key).filter { !keys.contains($0) }
        var changes: [RequestOp.Request] = removed.map {
            .requestDeleteRange(DeleteRangeRequest(key: $0))
        }
        changes += rules.filter { !current.contains($0) }.map { .requestPut($0.put) }
        try restorer.checkOwnership(in: await cluster.metadata())
        try await cluster.changeCacheRules(of: record, at: revision, changes)
    }

    private func savedRules() async throws -> [CacheRule] {
        var (joiner, decoder) = (KeyspaceJoiner(keyspace), KeyspaceFileDecoder())
        var rules: [ByteSlice: CacheRule] = [:]
        try await restorer.reader.forEach(keyspace.chunks) { _, bytes in
            // Versions come oldest first.
            for case .version(let version) in try decoder.append(joiner.join(bytes)) {
                let entry = KeyValue(key: version.key, value: version.value)
                rules[version.key] = version.isTombstone ? nil : CacheRule(entry)
            }
        }
        try decoder.finish()
        return rules.sorted { $0.key < $1.key }.map(\.value)
    }
}
