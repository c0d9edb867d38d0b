internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
internal import MartletModel
internal import MartletResilience

/// Checks a restore against the cluster and the store without changing either.
///
/// Items that cannot be restored are reported and leave the plan, so nothing is replaced by one of them.
struct RestorePreflight {
    private(set) var image: MetadataImage
    private(set) var plan: RestorePlan
    private(set) var access: AccessPlan

    /// The items that exist and are to be replaced.
    private(set) var replaced: Set<String> = []

    /// The cache's keyspaces that have only the default rule, into which rules are merged without asking.
    private(set) var unused: Set<String> = []

    /// The items that exist and are kept, by tenant.
    private var kept: [String: [String]] = [:]

    /// The rules that exist, by tenant, if the restore concerns them.
    private(set) var caches: [String: LiveCache] = [:]

    /// The whole backup.
    private let catalog: BackupCatalog
    private let restorer: Restorer
    private var cluster: ClusterAccess { restorer.cluster }
    private var request: RestoreRequest { restorer.request }

    init(_ restorer: Restorer, _ catalog: BackupCatalog, _ image: MetadataImage) throws {
        self.restorer = restorer
        self.catalog = catalog
        self.image = image
        plan = try RestorePlan(
            restorer.request,
            from: catalog,
            nodeCount: max(1, image.members.count),
            clusterSettings: image.clusterSettings.byName,
            hasTopics: image.topics.contains { !SystemTopic.isReserved($0.name) }
        )
        access = AccessPlan(restorer, plan, in: image, isEmpty: false)
    }

    mutating func run() async throws {
        try checkCluster()
        try await readCaches()
        try await resolveConflicts()
        for tenant in plan.catalog.tenants {
            try await PrefixPreflight(
                restorer: restorer,
                tenant: tenant,
                original: catalog.tenants.first { $0.name == request.tenant ?? tenant.name },
                cache: caches[tenant.name],
                image: image
            ).run()
        }
        for note in plan.notes { restorer.job.note(note) }
        for tenant in plan.catalog.tenants where !tenant.topics.isEmpty {
            let topics = TopicRestorer(restorer: restorer, tenant: tenant, replaced: replaced)
            remove(try await topics.rejectedItems(of: plan, in: image))
        }
        remove(try await access.survey(plan, of: catalog, in: image, restorer))
        plan.catalog.settings = access.settings(of: plan)
        if let time = request.toMs {
            let reader = restorer.reader
            for note in try await plan.catalog.tenants[0].truncate(after: time, reading: reader) {
                restorer.job.note(note)
            }
            if time > restorer.reader.manifest.summary.created {
                restorer.job.note("the backup is older than --to, and lacks the records in between")
            }
        }
        let memory = MemoryPreflight(restorer: restorer, image: image)
        remove(try await memory.topicsWithLargeBatches(in: plan.catalog))
        try await memory.checkOffsets(in: plan.catalog)
        try RestoreLosses(restorer: restorer, plan: plan, access: access, image: image).approve(
            replacing: replaced,
            keeping: kept
        )
        restorer.job.begin("verifying", bytes: restorer.reader.size(of: plan.chunks))
        do {
            try await verify(plan.chunks)
        } catch {
            remove(try await unreadableItems())
        }
    }

    /// Waits for moves, which drop their former partitions some seconds after their request has returned.
    private mutating func readCaches() async throws {
        let name = SystemKeyspaceName.cache.rawValue
        for tenant in plan.catalog.tenants
        where tenant.cacheKeyspace != nil || tenant.durablePrefixes != nil {
            guard let record = image.tenancy[name: tenant.name],
                image.keyspace(named: record.qualify(name)) != nil,
                try await cluster.revision(of: name, in: record.id) != nil
            else { continue }
            let cache = try await Retry.run(
                for: ClusterAccess.timeout,
                backoff: ClusterAccess.backoff,
                while: { (error: any Error) in error as? CLIError == .prefixesAreChanging }
            ) { [cluster] in
                let cache = try await LiveCache(of: record, in: cluster)
                guard !cache.isMoving else { throw CLIError.prefixesAreChanging }
                return cache
            }
            caches[tenant.name] = cache
        }
        if !caches.isEmpty { image = try await cluster.metadata() }
    }

    private func checkCluster() throws(CLIError) {
        guard image.tenancy.requiresAuthentication || !plan.catalog.requiresAuthentication else {
            throw CLIError(
                failure: "backup \(request.backup) is of a cluster that requires authentication",
                cause: "this cluster does not, so everybody could read the restored data",
                fix:
                    "create an admin with 'martlet user create NAME', and run 'martlet cluster secure --admin NAME --user NAME'"
            )
        }
        guard !plan.includesAccess else { return }
        for tenant in plan.catalog.tenants { _ = try image.tenant(for: tenant) }
    }

    private mutating func remove(_ items: Set<String>) {
        guard !items.isEmpty else { return }
        for (index, tenant) in plan.catalog.tenants.enumerated() {
            plan.catalog.tenants[index].topics.removeAll { items.contains(tenant.item($0)) }
            plan.catalog.tenants[index].keyspaces.removeAll { items.contains(tenant.item($0)) }
            for rule in tenant.durablePrefixes ?? [] where items.contains(tenant.item(rule)) {
                let names = tenant.keyspaces(of: rule).map(\.name)
                plan.catalog.tenants[index].keyspaces.removeAll { names.contains($0.name) }
                plan.catalog.tenants[index].durablePrefixes?.removeAll { $0 == rule }
            }
        }
    }

    /// Fails if something exists, unless the request says to keep it or to replace it.
    private mutating func resolveConflicts() async throws {
        let (written, used) = try await usedKeyspaces()
        // The first Redis command writes the cache's default rule, even that of an exporter.
        if image.isUnused, written.isSubset(of: [SystemKeyspaceName.cache.rawValue]) {
            access = AccessPlan(restorer, plan, in: image, isEmpty: true)
        }
        if restorer.record.hasBegun { try await removeFinished() }
        var existing: [String] = []
        for tenant in plan.catalog.tenants {
            if plan.includesAccess, !restorer.record.hasBegun,
                image.tenancy[name: tenant.name]?.isDefault == false
            {
                existing.append("tenant \(tenant.name)")
            }
            for topic in tenant.topics {
                guard let found = image.topics[key: tenant.qualify(topic.name)],
                    restorer.unfinishedSource(of: topic, in: found) == nil
                else { continue }
                existing.append(tenant.item(topic))
            }
            let keyspaces = tenant.keyspaces.filter { used.contains(tenant.qualify($0.name)) }
            existing += try await surveyCache(of: tenant, used: keyspaces)
            existing += keyspaces.map { tenant.item($0) }.filter { !unused.contains($0) }
        }
        if request.replace == true {
            replaced = Set(existing)
        } else if request.skipExisting == true {
            let all = Set(existing)
            for tenant in plan.catalog.tenants {
                kept[tenant.name] = tenant.items.filter(all.contains)
            }
            remove(all)
            plan.notes += existing.map { "\($0) exists, and was kept" }
        } else if !existing.isEmpty {
            let rename = request.cachePrefix == nil ? "choose another name with --as, " : ""
            throw CLIError(
                failure: "nothing was restored, because some of the resources exist",
                cause: existing.abridged(),
                fix: "overwrite them with --replace, \(rename)or keep them with --skip-existing"
            )
        }
    }

    /// Adds to `unused`, and returns the durable prefixes that have other rules now.
    private mutating func surveyCache(
        of tenant: BackupCatalog.Tenant,
        used: [BackupCatalog.Keyspace]
    ) async throws -> [String] {
        let rules = used.first { $0.name == SystemKeyspaceName.cache.rawValue }
        guard let cache = caches[tenant.name] else { return [] }
        // An earlier attempt may have merged the rules, which leaves no mark.
        let isResumed = restorer.record.hasBegun && request.skipExisting != true
        if let rules, isResumed || cache.rules.allSatisfy(\.isDefault) {
            unused.insert(tenant.item(rules))
        }
        var current = cache.rules
        if try await cache.isUnusedDefault(current.first) { current.removeFirst() }
        return (tenant.durablePrefixes ?? []).filter { rule in
            current.contains { $0.hasPrefix(of: rule) && !$0.isSame(as: rule) }
        }.map { tenant.item($0) }
    }

    /// Takes what earlier attempts at this job have finished out of the plan.
    private mutating func removeFinished() async throws {
        var finished: [String] = []
        for tenant in plan.catalog.tenants {
            for topic in tenant.topics {
                guard let found = image.topics[key: tenant.qualify(topic.name)],
                    !found.isUnfinished,
                    found.setting(InternalSetting.restoredBy) == restorer.record.job
                else { continue }
                finished.append(tenant.item(topic))
            }
            for keyspace in tenant.keyspaces {
                let name = tenant.qualify(keyspace.name)
                guard image.keyspace(named: name) != nil else { continue }
                let isFinished = try await cluster.retrying {
                    try await cluster.keyspace(name).hasFinishedImport(restorer.record.importID)
                }
                if isFinished { finished.append(tenant.item(keyspace)) }
            }
        }
        remove(Set(finished))
        if !finished.isEmpty { plan.notes.append("restored already: \(finished.abridged())") }
    }

    /// The keyspaces that have writes, and with them those of the plan that have leases or users.
    private func usedKeyspaces() async throws -> (written: Set<String>, used: Set<String>) {
        let all = try await cluster.retrying { try await cluster.keyspace().keyspaces() }
        let listed = all.filter { image.keyspace(named: $0.name) != nil }
        // The list may lag, so it can only prove that a keyspace is used.
        let written = Set(listed.filter { !$0.isImporting && $0.revision > 1 }.map(\.name))
        var used: Set<String> = written
        // Undoing a replacement needs a copy of every partition, even of an empty one.
        if request.replace == true {
            let names: [String] = listed.filter { !$0.isImporting }.map(\.name)
            used.formUnion(names.filter { DurablePartition(storedName: $0) != nil })
        }
        let others = Set(listed.map(\.name)).subtracting(used)
        for tenant in plan.catalog.tenants {
            guard let id = image.tenancy[name: tenant.name]?.id else { continue }
            for name in tenant.keyspaces.map(\.name) where others.contains(tenant.qualify(name)) {
                if try await isUsed(name, in: id) { used.insert(tenant.qualify(name)) }
            }
        }
        return (written, used)
    }

    private func isUsed(_ name: String, in tenant: TenantID) async throws -> Bool {
        try await cluster.retrying {
            guard let revision = try await cluster.revision(of: name, in: tenant) else {
                return false
            }
            // Neither leases nor etcd's users and roles change the revision.
            let keyspace = try await cluster.keyspace(name, in: tenant)
            guard revision <= 1, try await keyspace.call(AuthStatusRequest()).authRevision <= 1
            else { return true }
            return try await !keyspace.call(LeaseLeasesRequest()).leases.isEmpty
        }
    }

    private func verify(_ chunks: [BackupCatalog.Chunk]) async throws {
        if request.skipVerify == true { return try await restorer.reader.checkPresence(of: chunks) }
        try await restorer.reader.verify(chunks) { [job = restorer.job] in job.add(bytes: $0) }
    }

    /// Verifies one item at a time, which is slower than verifying all at once.
    private func unreadableItems() async throws -> Set<String> {
        var unreadable: Set<String> = []
        for tenant in plan.catalog.tenants {
            let topics = tenant.topics.map { (tenant.item($0), $0.partitions.flatMap(\.chunks)) }
            let keyspaces = tenant.keyspaces.map { (tenant.item($0), $0.chunks) }
            for (item, chunks) in topics + keyspaces {
                let isIntact = try await restorer.report.attempt(item) { try await verify(chunks) }
                if !isIntact { unreadable.insert(item) }
            }
        }
        return unreadable
    }
}
