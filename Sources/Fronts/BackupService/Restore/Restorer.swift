internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient
internal import MartletServiceModel

/// Restores a backup into the running cluster; it only ever adds, and checks everything first.
///
/// A topic stays read-only and a keyspace unreadable until it is complete. So a restore that was
/// interrupted can tell its unfinished resources from finished ones, and needs no state of its own.
struct Restorer: Sendable {
    /// Conflicts that an error names.
    private static let namedConflictsMax = 10

    let cluster: ClusterAccess
    let reader: BackupReader
    let request: RestoreRequest
    let job: JobProgress

    func run() async throws {
        let catalog = try await reader.catalog()
        let image = try await cluster.metadata()
        var plan = try RestorePlan(
            request,
            from: catalog,
            nodeCount: max(1, image.members.count),
            clusterSettings: image.clusterSettings.byName
        )
        try checkTenants(of: plan, in: image)
        try await removeExisting(from: &plan, in: image)
        for note in plan.notes { job.note(note) }
        try await validateTopics(of: plan, in: image)
        job.begin("verifying")
        try await reader.checkPresence(of: plan.chunks)
        if request.skipVerify != true {
            try await reader.verify(plan.chunks) { [job] in job.add(bytes: $0) }
        }
        for tenant in plan.catalog.tenants {
            job.plan(tenant.topics.map { "topic \(tenant.qualify($0.name))" })
            job.plan(tenant.keyspaces.map { "keyspace \(tenant.qualify($0.name))" })
        }
        guard request.dryRun != true else { return }
        job.begin("restoring")
        let access = AccessRestorer(cluster: cluster, job: job)
        try await access.restore(settings: plan.catalog.settings)
        for tenant in plan.catalog.tenants {
            if plan.includesAccess { try await access.restoreRecord(of: tenant) }
            guard let id = try await cluster.metadata().tenancy[name: tenant.name]?.id else {
                throw missing(tenant.name)
            }
            // Running clients write as soon as they can log in, such as to register a schema or an
            // instance, and a keyspace that has been written to cannot be restored.
            _ = try await tenant.keyspaces.concurrentMap(limit: BackupLimits.parallelTransfers) {
                try await restore($0, as: tenant.qualify($0.name))
            }
            if plan.includesAccess { try await access.restoreIdentities(of: tenant) }
            try await TopicRestorer(self, in: id).restore(tenant)
            if plan.includesAccess { try await access.restoreLimits(of: tenant) }
        }
    }

    /// The value of `import.source` that marks a topic as this backup's unfinished restore of `topic`.
    func source(of topic: BackupCatalog.Topic) -> String { "backup:\(request.backup):\(topic.id)" }

    private func checkTenants(of plan: RestorePlan, in image: MetadataImage) throws(BackupError) {
        guard image.tenancy.requiresAuthentication || !plan.catalog.requiresAuthentication else {
            throw BackupError(
                failure: "backup \(request.backup) is of a cluster that requires authentication",
                cause: "this cluster does not, so everybody could read the restored data",
                fix: "create an admin with 'martlet user create', and run 'martlet cluster secure'"
            )
        }
        guard !plan.includesAccess else { return }
        for tenant in plan.catalog.tenants where image.tenancy[name: tenant.name] == nil {
            throw missing(tenant.name)
        }
    }

    private func missing(_ tenant: String) -> BackupError {
        BackupError(
            failure: "this cluster has no tenant '\(tenant)'",
            cause: "a topic or keyspace is restored into the tenant that it belonged to",
            fix:
                "restore the whole tenant with --tenant, or create it: martlet tenant create \(tenant)"
        )
    }

    /// Fails if something exists, or with `skipExisting` takes it out of the plan.
    private func removeExisting(from plan: inout RestorePlan, in image: MetadataImage) async throws
    {
        let used = try await usedKeyspaces(of: plan, in: image)
        var existing: [String] = []
        for (index, var tenant) in plan.catalog.tenants.enumerated() {
            if plan.includesAccess, image.tenancy[name: tenant.name]?.isDefault == false {
                existing.append("tenant \(tenant.name)")
            }
            let qualify = tenant.qualify
            tenant.topics.removeAll { topic in
                guard let found = image.topics[key: qualify(topic.name)],
                    found.setting(KafkaClient.importSourceSetting) != source(of: topic)
                else { return false }
                existing.append("topic \(found.name)")
                return true
            }
            let taken = tenant.keyspaces.map { qualify($0.name) }.filter(used.contains)
            existing += taken.map { "keyspace \($0)" }
            tenant.keyspaces.removeAll { used.contains(qualify($0.name)) }
            plan.catalog.tenants[index] = tenant
        }
        guard request.skipExisting == true || existing.isEmpty else {
            let more = existing.count - Self.namedConflictsMax
            throw BackupError(
                failure: "nothing was restored, because some of the resources exist",
                cause: existing.prefix(Self.namedConflictsMax).joined(separator: ", ")
                    + (more > 0 ? " and \(more) more" : ""),
                fix:
                    "delete them, choose another name with --as, or keep them with --skip-existing, "
                    + "which also resumes an interrupted restore"
            )
        }
        plan.notes += existing.map { "\($0) exists, and was kept" }
    }

    /// The keyspaces that have writes, and those of the plan that have leases or users.
    private func usedKeyspaces(
        of plan: RestorePlan,
        in image: MetadataImage
    ) async throws -> Set<String> {
        let keyspaces = try await cluster.retrying {
            try await cluster.withEtcd { try await $0.keyspaces() }
        }
        let complete = keyspaces.filter { !$0.isImporting }
        var used = Set(complete.filter { $0.revision > 1 }.map(\.name))
        let unwritten = Set(complete.map(\.name)).subtracting(used)
        for tenant in plan.catalog.tenants {
            guard let id = image.tenancy[name: tenant.name]?.id else { continue }
            for name in tenant.keyspaces.map(\.name) where unwritten.contains(tenant.qualify(name))
            {
                if try await hasLeasesOrUsers(name, in: id) { used.insert(tenant.qualify(name)) }
            }
        }
        return used
    }

    /// Neither leases nor etcd's users and roles change a keyspace's revision.
    private func hasLeasesOrUsers(_ keyspace: String, in tenant: TenantID) async throws -> Bool {
        try await cluster.retrying {
            try await cluster.withEtcd(in: tenant, keyspace: keyspace) { client in
                let status: AuthStatusResponse = try await client.call(
                    .authStatus,
                    AuthStatusRequest()
                )
                guard status.authRevision <= 1 else { return true }
                let listed: LeaseLeasesResponse = try await client.call(
                    .leaseLeases,
                    LeaseLeasesRequest()
                )
                return !listed.leases.isEmpty
            }
        }
    }

    /// Has the cluster check names, settings and placement; a tenant that is yet to be created cannot.
    private func validateTopics(of plan: RestorePlan, in image: MetadataImage) async throws {
        for tenant in plan.catalog.tenants where !tenant.topics.isEmpty {
            let existing = image.tenancy[name: tenant.name]
            let restorer = TopicRestorer(self, in: existing?.id ?? .default)
            try await cluster.withKafka(in: existing?.id ?? .default) { kafka in
                for var topic in tenant.topics {
                    if existing == nil {
                        topic.name = "dry-run-\(UInt64.random(in: 0...UInt64.max))"
                    }
                    topic.settings = plan.checkableSettings(of: topic)
                    try await restorer.create(topic, kafka, isDryRun: true)
                }
            }
        }
    }

    private func restore(_ keyspace: BackupCatalog.Keyspace, as name: String) async throws {
        let policy = KeyspacePolicy(
            replicas: Int64(keyspace.replicas ?? 0),
            regions: keyspace.regions,
            leaderRegion: keyspace.leaderRegion ?? ""
        )
        let isPlaced =
            policy.replicas != 0 || !policy.regions.isEmpty || !policy.leaderRegion.isEmpty
        var options = KeyspaceImporter.Options(
            revisionBump: request.bumpRevision ?? 0,
            marksCompacted: request.markCompacted == true,
            policy: isPlaced ? policy : nil
        )
        // The addresses of old instances may belong to other processes by now (ADR 54).
        if keyspace.name == SystemKeyspaceName.services.rawValue {
            options.leasedPrefix = InstanceRegistration.keyPrefix
        }
        // A keyspace `default` exists already, so the import does not place it.
        if isPlaced, keyspace.name == KeyspaceName.ofDefault {
            try await cluster.withEtcd {
                _ = try await $0.setKeyspacePolicy(
                    name,
                    replicas: policy.replicas,
                    regions: policy.regions,
                    leaderRegion: policy.leaderRegion
                )
            }
        }
        do {
            try await cluster.client().withEtcdConnector(
                timeoutSeconds: ClusterAccess.timeoutSeconds
            ) {
                connect in
                _ = try await KeyspaceImporter.run(into: name, options: options, connect: connect) {
                    importer in
                    try await reader.forEach(keyspace.chunks) { _, bytes in
                        try await importer.write(bytes)
                        job.add(bytes: bytes.count)
                    }
                }
            }
        } catch {
            // A client may have begun to use the keyspace since the check.
            guard (error as? ClientError)?.isKeyspaceNotEmpty == true, request.skipExisting == true
            else { throw error }
            job.unplan("keyspace \(name)")
            job.note("keyspace \(name) exists, and was kept")
        }
    }
}
