internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletOperations

/// Restores a backup into the running cluster; an item that fails is reported and does not stop the others.
///
/// A topic stays read-only and a new keyspace unreadable until it is complete. Finished ones carry the
/// job's ID, so a resumed job leaves them alone, with whatever clients have written to them since.
struct Restorer: Sendable {
    let cluster: ClusterAccess
    let reader: BackupReader

    /// As it was when this attempt began; the cluster does not store that of a dry run.
    let record: RestoreRecord
    let job: JobProgress
    let acceptsTokens: Bool
    let report = RestoreReport()

    var request: RestoreRequest { record.request }
    var isDryRun: Bool { request.dryRun == true }

    /// Whether unfinished resources are left for a later restore, as they are when the node stops.
    var keepsPartial: Bool { request.keepPartial == true || (Task.isCancelled && !job.isCancelled) }

    func run() async throws {
        defer { report.publish(to: job) }
        let catalog = try await reader.catalog(narrowingGroups: request.selected)
        var preflight = try RestorePreflight(self, catalog, try await cluster.metadata())
        try await preflight.run()
        let plan = preflight.plan
        for tenant in plan.catalog.tenants { job.plan(tenant.items) }
        if !isDryRun { job.begin("restoring", bytes: reader.size(of: plan.chunks)) }
        if !isDryRun, plan.includesAccess || !job.job.resources.isEmpty {
            var begun = record
            (begun.hasBegun, begun.access) = (true, preflight.access.progress)
            try await cluster.setHidden(
                begun.settingName,
                to: begun.settingValue(),
                check: checkOwnership
            )
        }
        try await pauseDeletion(for: plan)
        try await SettingsRestorer(self).restore(ofCluster: plan.catalog.settings)
        for tenant in plan.catalog.tenants {
            try await report.attempt("tenant \(tenant.name)") {
                try await restore(tenant, after: preflight)
            }
        }
        try report.check(request)
    }

    /// Stops an attempt whose node only seemed lost, before it deletes what its successor has restored.
    func checkOwnership(in image: MetadataImage) throws(CLIError) {
        guard !isDryRun else { return }
        let current = image.restore(record.job)
        guard current?.started == record.started, current?.node == record.node else {
            throw .restoreSuperseded
        }
    }

    /// Ties a deletion to its target and to this attempt, because it may be applied after a long delay.
    func fence<Deletion: AdminOperation>(
        _ deletion: Deletion,
        of target: MetadataCondition,
        in image: MetadataImage
    ) throws(CLIError) -> Conditional<Deletion> {
        try checkOwnership(in: image)
        let attempt = image.clusterSettings.filter { $0.name == record.settingName }
        return Conditional(deletion, if: [target, .cluster(having: attempt)])
    }

    /// Drops a keyspace that this restore has staged, if `image` has it.
    func dropKeyspace(_ name: String, in image: MetadataImage) async throws {
        guard let group = image.keyspace(named: name)?.group else { return }
        try await cluster.client().perform(
            fence(DropKeyspaceRequest(name: name), of: .keyspace(name, group), in: image)
        )
    }

    /// Gives this restore's unfinished topics, by their stored names, a hidden setting.
    func mark(topics names: [String], _ setting: String, as value: String) async throws {
        let mark = TopicSetting(name: setting, value: value)
        for batch in names.batches() {
            try await cluster.commit(mark.name) { image in
                batch.compactMap { image.topics[key: $0] }
                    .filter { $0.restoringBackup == request.backup && !$0.settings.contains(mark) }
                    .map { .topicConfigured(topic: $0.name, settings: [mark], removed: []) }
            }
        }
    }

    /// Tells the services that their counters go back, even one that was first used after the backup.
    private func resetIdentifiers(of tenant: BackupCatalog.Tenant, isWhole: Bool) async throws {
        let before = try await cluster.metadata()
        let names = SystemKeyspaceName.issuingIdentifiers.map(\.rawValue).filter { name in
            tenant.keyspaces.contains { $0.name == name }
                || isWhole && before.keyspace(named: tenant.qualify(name)) == nil
        }.map(tenant.qualify)
        guard let reset = before.resettingIdentifiers(of: names) else { return }
        try await cluster.commit("the reset of identifiers") {
            $0.resettingIdentifiers(of: names) == reset ? [reset] : []
        }
    }

    /// The value of `import.source` that marks a topic as this backup's unfinished restore of `topic`.
    func source(of topic: BackupCatalog.Topic, isReplacement: Bool) -> String {
        "\(isReplacement ? TopicSettings.replacementPrefix : "backup:")\(request.backup):\(topic.id)"
    }

    /// The `import.source` of `record`, if it is this backup's unfinished restore of `topic`.
    func unfinishedSource(of topic: BackupCatalog.Topic, in record: TopicRecord?) -> String? {
        let current = record?.setting(PartitionImporter.sourceSetting)
        return [false, true].map { source(of: topic, isReplacement: $0) }.first { $0 == current }
    }

    /// Undoes part of the restore even if it was cancelled, and reports what remains otherwise.
    func cleanUp(_ item: String, _ undo: @escaping @Sendable () async throws -> Void) async {
        do {
            try await Runtime.task {
                try await cluster.retrying {
                    try checkOwnership(in: await cluster.metadata())
                    try await undo()
                }
            }.value
        } catch {
            report.fail(item, "the cleanup failed: \(CLIError(ofJob: error))")
        }
    }

    private func restore(
        _ tenant: BackupCatalog.Tenant,
        after preflight: RestorePreflight
    ) async throws {
        let (plan, replaced) = (preflight.plan, preflight.replaced)
        let withAccess = plan.includesAccess
        if withAccess { try await AccessRestorer.createTenant(tenant, for: self) }
        if !isDryRun { try await resetIdentifiers(of: tenant, isWhole: withAccess) }
        try await QuotaHeadroom(restorer: self, tenant: tenant).during {
            // Running clients write as soon as they can log in, such as to register a schema or an
            // instance, and a keyspace that has been written to could then only be replaced.
            try await restoreKeys(of: tenant, after: preflight)
            // A service that was replaced has used the first reset while the copy loaded.
            if !isDryRun, !replaced.isEmpty {
                try await resetIdentifiers(of: tenant, isWhole: false)
            }
            if withAccess { try await AccessRestorer.restore(tenant, after: preflight, for: self) }
            try await TopicRestorer(restorer: self, tenant: tenant, replaced: replaced).run()
        }
        if withAccess { try await SettingsRestorer(self).restoreLimits(of: tenant) }
    }

    /// Restores the keyspaces and the prefixes in an order in which no prefix serves a home without its keys.
    private func restoreKeys(
        of tenant: BackupCatalog.Tenant,
        after preflight: RestorePreflight
    ) async throws {
        let partitions = tenant.keyspaces.filter { DurablePartition(keyspaceName: $0.name) != nil }
        let others = tenant.keyspaces.filter {
            DurablePartition(keyspaceName: $0.name) == nil
                && $0.name != SystemKeyspaceName.cache.rawValue
        }
        let prefixes: [CacheRule] = tenant.durablePrefixes ?? []
        let backed: [CacheRule] = preflight.caches[tenant.name]?.rules.filter(\.isBacked) ?? []
        // These have become backed since, by a keyspace whose copy lacks their keys.
        let early = prefixes.filter { backed.contains(where: $0.hasPrefix(of:)) }
        try await restore(partitions, of: tenant, after: preflight)
        for rule in early {
            try await PrefixRestorer(restorer: self, rule: rule, tenant: tenant).run()
        }
        try await restore(others, of: tenant, after: preflight)
        if let rules = tenant.cacheKeyspace {
            try await restore([rules], of: tenant, after: preflight)
        }
        for rule in prefixes where !early.contains(rule) {
            try await PrefixRestorer(restorer: self, rule: rule, tenant: tenant).run()
        }
    }

    /// Many small keyspaces load at once, and so share the journal's syncs; a replaced one may be large.
    private func restore(
        _ keyspaces: [BackupCatalog.Keyspace],
        of tenant: BackupCatalog.Tenant,
        after preflight: RestorePreflight
    ) async throws {
        for isSmall in [true, false] {
            let limit = isSmall ? BackupLimits.parallelSmallItems : reader.transfers
            let chosen = keyspaces.filter {
                (reader.isSmall($0.chunks) && !preflight.replaced.contains(tenant.item($0)))
                    == isSmall
            }
            _ = try await chosen.concurrentMap(limit: limit) {
                try await KeyspaceRestorer(self, $0, of: tenant, after: preflight).run()
            }
        }
    }

    /// Each topic gets a pause of its own when it is created.
    private func pauseDeletion(for plan: RestorePlan) async throws {
        guard plan.catalog.tenants.contains(where: { !$0.topics.isEmpty }) else { return }
        let isWhole = plan.includesAccess && request.tenant == nil
        if isWhole, !isDryRun { try await cluster.pauseDeletion() }
        job.note(
            "retention and compaction \(isDryRun ? "would be" : "are") paused for "
                + "\(isWhole ? "the cluster" : "the restored topics"); check the topics' retention, "
                + "and then run 'martlet cluster deletion resume'"
        )
    }
}

extension MetadataImage {
    /// The tenant that a restore fills.
    func tenant(for contents: BackupCatalog.Tenant) throws(CLIError) -> TenantRecord {
        if let record = tenancy[name: contents.name] { return record }
        throw CLIError(
            failure: "this cluster has no tenant '\(contents.name)'",
            cause: "a topic or keyspace is restored into the tenant that it belonged to",
            fix: "restore the whole tenant with --tenant, or create it: "
                + "martlet tenant create \(contents.name)"
        )
    }
}
