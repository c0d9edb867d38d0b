internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Stores the rule of a prefix, unless the restore has brought it back with the cache's keyspace.
///
/// It takes the place of a rule that the prefix has now, whose partitions go to the trash.
struct PrefixRestorer: Sendable {
    private static let hiddenKeysMax = 1_000

    let restorer: Restorer
    let rule: CacheRule
    let tenant: BackupCatalog.Tenant

    private var cluster: ClusterAccess { restorer.cluster }
    private var isReplacement: Bool { restorer.request.replace == true }

    func run() async throws {
        let item = tenant.item(rule)
        try await restorer.report.attempt(item) {
            if !restorer.isDryRun { try await store() }
            restorer.report.complete(item)
        }
    }

    /// Throws if the rule cannot be stored, and returns the one that it would displace.
    @discardableResult
    func check(_ cache: LiveCache) async throws -> CacheRule? {
        guard !cache.rules.contains(where: rule.isSame) else { return nil }
        let former = cache.rules.first(where: rule.hasPrefix(of:))
        if let other = cache.rules.first(where: { $0 != former && $0.sharesPartitions(with: rule) })
        {
            throw rule.refusal(
                "its partitions belong to the prefix '\(other.prefix)'",
                fix: "remove that prefix first"
            )
        }
        if let former {
            guard try await !cache.isUnusedDefault(former), !isReplacement else { return former }
            throw rule.refusal(
                "the prefix has been set since the backup",
                fix: "overwrite it with --replace"
            )
        }
        guard rule.fits(among: cache.rules) else {
            throw rule.refusal("the tenant has too many prefixes", fix: "remove one first")
        }
        guard let enclosing = try await cache.ruleWithKeys(of: rule, if: { _ in true }) else {
            return nil
        }
        throw rule.refusal(
            "it would hide keys that the prefix '\(enclosing.prefix)' has now",
            fix:
                "give them their own prefix with 'martlet cache prefix set', and overwrite it with --replace"
        )
    }

    /// Throws if the backup has keys of this prefix that one of the longer prefixes would hide.
    func requireNoKeys(under longer: [CacheRule]) async throws {
        var hidden: [ByteSlice: CacheRule] = [:]
        for keyspace in tenant.keyspaces(of: rule) where !longer.isEmpty {
            try await restorer.reader.forEachVersion(in: keyspace) { version in
                let other = version.isTombstone ? nil : longer.first { $0.covers(row: version.key) }
                // A partition keeps no history, so a few keys are enough to tell.
                if other == nil || hidden.count < Self.hiddenKeysMax { hidden[version.key] = other }
            }
        }
        guard let other = hidden.values.map(\.prefix).min() else { return }
        throw rule.refusal(
            "the backup has keys under '\(other)', which has become a prefix of its own since",
            fix:
                "first run \"martlet cache prefix remove '\(other)'\", or restore the tenant with --as"
        )
    }

    func store() async throws {
        let image = try await cluster.metadata()
        try restorer.checkOwnership(in: image)
        let record = try image.tenant(for: tenant)
        let present = image.keyspaces(of: record).compactMap(\.partition)
        let name = SystemKeyspaceName.cache.rawValue
        if image.keyspace(named: record.qualify(name)) == nil {
            try await cluster.client().perform(CreateKeyspace(record.qualify(name)))
        }
        let cache = try await LiveCache(of: record, in: cluster)
        guard !cache.rules.contains(where: rule.isSame) else {
            return try await recordCopies(in: cache, of: record, in: image)
        }
        let former = try await check(cache)
        let isKept = try await !cache.isUnusedDefault(former)
        try requirePartitions(among: present, toDisplace: isKept ? former : nil)
        let removal = isKept ? former?.removalRecord() : nil
        let mark: PutRequest? = isKept && former != nil ? cache.restoreMark : nil
        let unused =
            isKept || !present.contains(.ofDefault)
            ? nil : record.qualify(DurablePartition.ofDefault.keyspaceName)
        // An import begins only in a keyspace that was never written to, and then rejects all writes.
        try await stepImport(.begin(ImportBegin(revision: 1)), into: unused)
        do {
            let puts: [PutRequest] = [rule.put, removal, mark].compactMap(\.self)
            try await cache.change(puts.map { .requestPut($0) })
        } catch {
            await restorer.cleanUp(tenant.item(rule)) {
                try await stepImport(.abort(ImportAbort()), into: unused)
            }
            throw error
        }
        for partition in former?.partitions ?? [] where present.contains(partition) {
            let stored = record.qualify(partition.keyspaceName)
            if isKept {
                try await cluster.client().perform(TrashKeyspaceCopy(stored, of: stored))
            } else {
                try await restorer.dropKeyspace(stored, in: image)
            }
        }
        if former != nil, isKept { restorer.report.replace(tenant.item(rule)) }
    }

    /// A prefix that serves keys gives way only to a whole one.
    ///
    /// Any other is stored even without partitions if the one around it is restored too. It then rejects its
    /// keys, which would otherwise seem absent, and be written where the resumed job cannot leave them.
    private func requirePartitions(
        among present: [DurablePartition],
        toDisplace former: CacheRule?
    ) throws {
        let missing: Int = rule.partitions.count { !present.contains($0) }
        let isEnclosed: Bool = (tenant.durablePrefixes ?? []).contains {
            $0 != rule && $0.encloses(rule)
        }
        let mayLackSome: Bool =
            former == nil || restorer.request.accept?.contains("incomplete-backup") == true
        if missing == 0 || former == nil && isEnclosed
            || mayLackSome && missing < rule.partitions.count
        {
            return
        }
        throw rule.refusal(
            "\(missing) of its \(rule.partitions.count) partitions could not be restored",
            fix: "remove the causes of their failures"
                + (mayLackSome ? "" : ", or do without their keys with --accept incomplete-backup")
        )
    }

    /// Gives the `ReplacedKeyspaceCopy`s of the partitions a former rule, which `cache prefix restore` switches to.
    private func recordCopies(
        in cache: LiveCache,
        of record: TenantRecord,
        in image: MetadataImage
    ) async throws {
        guard let id = rule.partitions.first?.copy(by: restorer.record.importID).prefixID,
            image.keyspaces(of: record, includingDeleted: true).contains(where: {
                $0.partition?.prefixID == id
            }),
            let removal = rule.removalRecord(withID: id)
        else { return }
        try await cache.change([.requestPut(removal)] + cache.uselessRemovals(in: image))
    }

    private func stepImport(_ step: ImportKeyspaceRequest.Step, into name: String?) async throws {
        guard let name else { return }
        try await cluster.keyspace(name).call(
            ImportKeyspaceRequest(id: restorer.record.importID, step: step)
        )
    }
}
