internal import MartletAdministration
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletModel

/// Restores a backup into the running cluster; an item that fails is reported and does not stop the others.
///
/// A topic stays read-only and a new keyspace unreadable until it is complete. So a restore that was
/// interrupted can tell its unfinished resources from finished ones, and needs no state of its own.
struct Restorer: Sendable {
    let cluster: ClusterAccess
    let reader: BackupReader
    let request: RestoreRequest
    let job: JobProgress
    let acceptsTokens: Bool
    let report = RestoreReport()

    var isDryRun: Bool { request.dryRun == true }

    /// Whether unfinished resources are left for a later restore, as they are when the node stops.
    var keepsPartial: Bool { request.keepPartial == true || (Task.isCancelled && !job.isCancelled) }

    func run() async throws {
        defer { report.publish(to: job) }
        let catalog = try await reader.catalog()
        var preflight = try RestorePreflight(self, catalog, try await cluster.metadata())
        try await preflight.run()
        let plan = preflight.plan
        for tenant in plan.catalog.tenants { job.plan(tenant.items) }
        if !isDryRun { job.begin("restoring") }
        try await pauseDeletion(for: plan, at: preflight.image.level ?? .first)
        try await SettingsRestorer(self).restore(ofCluster: plan.catalog.settings)
        for tenant in plan.catalog.tenants {
            try await report.attempt("tenant \(tenant.name)") {
                try await restore(
                    tenant,
                    of: plan,
                    replacing: preflight.replaced
                )
            }
        }
        try report.check(request)
    }

    /// The value of `import.source` that marks a topic as this backup's unfinished restore of `topic`.
    func source(of topic: BackupCatalog.Topic, isReplacement: Bool) -> String {
        "\(isReplacement ? TopicSettings.replacementPrefix : "backup:")\(request.backup):\(topic.id)"
    }

    /// The `import.source` of `record`, if it is this backup's unfinished restore of `topic`.
    func unfinishedSource(of topic: BackupCatalog.Topic, in record: TopicRecord?) -> String? {
        let current = record?.setting(KafkaClient.importSourceSetting)
        return [false, true].map { source(of: topic, isReplacement: $0) }.first { $0 == current }
    }

    /// Undoes part of the restore even if it was cancelled, and reports what remains otherwise.
    func cleanUp(_ item: String, _ undo: @escaping @Sendable () async throws -> Void) async {
        do {
            try await Task { try await cluster.retrying(undo) }.value
        } catch {
            report.fail(item, "the cleanup failed: \(BackupError(error))")
        }
    }

    private func restore(
        _ tenant: BackupCatalog.Tenant,
        of plan: RestorePlan,
        replacing replaced: Set<String>
    ) async throws {
        let withAccess = plan.includesAccess
        let mapsSubjects = plan.catalog.settings[ClusterConfigChange.principalRulesSetting] != nil
        let access = AccessRestorer(self, tenant, mapsSubjects: mapsSubjects)
        if withAccess { try await access.restoreRecord() }
        try await QuotaHeadroom(restorer: self, tenant: tenant).during {
            // Running clients write as soon as they can log in, such as to register a schema or an
            // instance, and a keyspace that has been written to could then only be replaced.
            _ = try await tenant.keyspaces.concurrentMap(limit: BackupLimits.parallelTransfers) {
                try await KeyspaceRestorer(self, $0, of: tenant, replacing: replaced).run()
            }
            if withAccess { try await access.restoreIdentities() }
            try await TopicRestorer(restorer: self, tenant: tenant, replaced: replaced).run()
        }
        if withAccess { try await SettingsRestorer(self).restoreLimits(of: tenant) }
    }

    /// Each topic gets a pause of its own when it is created.
    private func pauseDeletion(for plan: RestorePlan, at level: FeatureLevel) async throws {
        guard plan.catalog.tenants.contains(where: { !$0.topics.isEmpty }) else { return }
        guard level >= .recovery else {
            return job.note(
                "retention applies to the restored records at once, because the cluster's upgrade "
                    + "is unfinished; --set retention.ms=-1 keeps them"
            )
        }
        let isWhole = plan.includesAccess && request.tenant == nil
        if isWhole, !isDryRun { try await cluster.pauseDeletion(of: nil) }
        job.note(
            "retention and compaction \(isDryRun ? "would be" : "are") paused for "
                + "\(isWhole ? "the cluster" : "the restored topics"); check the topics' retention, "
                + "and then run 'martlet cluster deletion resume'"
        )
    }
}

extension MetadataImage {
    /// The tenant that a restore fills.
    func tenant(for contents: BackupCatalog.Tenant) throws(BackupError) -> TenantRecord {
        if let record = tenancy[name: contents.name] { return record }
        throw BackupError(
            failure: "this cluster has no tenant '\(contents.name)'",
            cause: "a topic or keyspace is restored into the tenant that it belonged to",
            fix: "restore the whole tenant with --tenant, or create it: "
                + "martlet tenant create \(contents.name)"
        )
    }
}
