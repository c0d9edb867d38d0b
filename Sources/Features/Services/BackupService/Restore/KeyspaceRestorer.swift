internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletServiceModel

/// Restores one keyspace; one that is replaced keeps serving its contents until the copy is complete.
struct KeyspaceRestorer: Sendable {
    /// The key that marks a mirror's copy until it is promoted.
    private static let mirrorCheckpoint: ByteSlice = "__martlet_mirror/checkpoint"

    /// Begins the rows of a partition's watched keys (docs/design/durable.md).
    private static let watchRowTag: String = "x"

    /// How long the trash keeps a staged partition whose restore was interrupted.
    private static let stagingMilliseconds: Int64 = 3_600_000

    private let restorer: Restorer
    private let keyspace: BackupCatalog.Keyspace
    private let tenant: BackupCatalog.Tenant
    private let access: KeyspaceAccess?
    private let isReplacement: Bool

    /// Whether what is replaced is worth a copy in the trash.
    private let losesContents: Bool

    /// Where a missing partition is filled if its prefix may be in use, which would serve it while it is empty.
    private let stagedName: String?

    private var importID: UInt64 { restorer.record.importID }
    private var cluster: ClusterAccess { restorer.cluster }
    private var name: String { tenant.qualify(keyspace.name) }
    private var item: String { tenant.item(keyspace) }

    private var client: NodeClient {
        let peer = SessionPeer(host: cluster.host, isLoopback: false)
        return isReplacement ? cluster.node.client(as: .replacement, from: peer) : cluster.client()
    }

    init(
        _ restorer: Restorer,
        _ keyspace: BackupCatalog.Keyspace,
        of tenant: BackupCatalog.Tenant,
        after preflight: RestorePreflight
    ) {
        let before = preflight.image
        self.restorer = restorer
        self.keyspace = keyspace
        self.tenant = tenant
        access = preflight.access.keyspaces[tenant.item(keyspace)]
        losesContents = preflight.replaced.contains(tenant.item(keyspace))
        isReplacement = losesContents || preflight.unused.contains(tenant.item(keyspace))
        let predatesRestore = before.keyspace(named: tenant.qualify(keyspace.name)) != nil
        let hasRules =
            before.keyspace(named: tenant.qualify(SystemKeyspaceName.cache.rawValue)) != nil
        let partition =
            hasRules && !predatesRestore ? DurablePartition(keyspaceName: keyspace.name) : nil
        stagedName = partition.map { tenant.qualify($0.staged(by: restorer.record.importID)) }
    }

    func run() async throws {
        try await restorer.report.attempt(item) {
            let image = try await cluster.metadata()
            try restorer.checkOwnership(in: image)
            let exists = image.keyspace(named: name) != nil
            if exists { try await checkNotMirrored(in: image) }
            var copy =
                losesContents && !restorer.isDryRun
                ? ReplacedKeyspaceCopy(of: name, in: image, restorer) : nil
            if try await copy?.make() == false { copy = nil }
            if isReplacement,
                let merger = CacheRuleMerger(
                    restorer,
                    keyspace,
                    of: tenant,
                    in: try await cluster.metadata()
                )
            {
                try await merger.run()
                restorer.report.complete(item)
                if losesContents { restorer.report.replace(item) }
                return
            }
            do {
                if !restorer.isDryRun { try await fill(exists: exists, besides: copy) }
            } catch  where error.failureReason == .alreadyExists {
                // A client has begun to use the keyspace since the check.
                guard restorer.request.skipExisting == true else { throw error }
                return restorer.job.note("\(item) exists, and was kept")
            } catch {
                if isReplacement || !restorer.keepsPartial {
                    await restorer.cleanUp(item) { try await discard(isNew: !exists) }
                }
                throw error
            }
            restorer.report.changeAccess(access?.changes.map { "\(item): \($0)" } ?? [])
            restorer.report.complete(item)
            if losesContents { restorer.report.replace(item) }
        }
    }

    /// Purges the copy of what is replaced if there is no space for both.
    private func fill(exists: Bool, besides copy: ReplacedKeyspaceCopy?) async throws {
        do {
            try await fill(exists: exists)
        } catch {
            guard let copy, error.failureReason == .noSpace else { throw error }
            try await discard(isNew: false)
            try await copy.purge()
            try await fill(exists: exists)
        }
    }

    private func fill(exists: Bool) async throws {
        let policy = KeyspacePolicy(
            replicas: Int64(keyspace.replicas ?? 0),
            regions: keyspace.regions,
            leaderRegion: keyspace.leaderRegion ?? ""
        )
        let isPlaced =
            policy.replicas != 0 || !policy.regions.isEmpty || !policy.leaderRegion.isEmpty
        var options = KeyspaceImporter.Options(policy: isPlaced ? policy : nil)
        options.id = importID
        // No client sees a partition's revisions, and a jump would hide from a mirror where its epochs end.
        let isUnseen = DurablePartition(keyspaceName: keyspace.name) != nil
        options.minimumBump = isUnseen ? 0 : restorer.request.bumpRevision ?? 1
        options.omitsAccess = access?.changes.isEmpty != false
        // The addresses of old instances may belong to other processes by now (docs/design/services.md).
        if keyspace.name == SystemKeyspaceName.services.rawValue {
            options.leasedPrefix = InstanceRegistration.keyPrefix
        }
        // A `WATCH` that a change has aborted since the backup must stay aborted.
        if DurablePartition(keyspaceName: keyspace.name) != nil {
            options.leasedPrefix = Self.watchRowTag
        }
        // The import places only a keyspace that it creates.
        if isPlaced, exists, !isReplacement {
            _ = try await cluster.client().perform(
                SetKeyspacePolicyRequest(
                    name: name,
                    policy: policy,
                    setReplicas: true,
                    setRegions: true,
                    setLeaderRegion: true
                )
            )
        }
        let api = try await client.cluster(timeout: ClusterAccess.timeout)
        if let stagedName { try await restorer.dropKeyspace(stagedName, in: cluster.metadata()) }
        try await KeyspaceImporter.run(into: stagedName ?? name, options: options, on: api) {
            importer in
            var joiner = KeyspaceJoiner(keyspace)
            try await restorer.reader.forEach(keyspace.chunks) { _, bytes in
                try await importer.write(joiner.join(bytes))
                restorer.job.add(bytes: bytes.count)
            }
            // This fences a stopped attempt: an import that begins after the check supersedes this one.
            try restorer.checkOwnership(in: await cluster.metadata())
            if isUnseen, losesContents { try await markRestore() }
        }
        if let stagedName { try await publish(stagedName) }
    }

    /// Stops a mirror of the store.
    ///
    /// A replaced partition has its backup's epochs at a higher revision, so once a move has retired it, nothing
    /// else shows that it went back in time.
    private func markRestore() async throws {
        let image: MetadataImage = try await cluster.metadata()
        let record: TenantRecord = try image.tenant(for: tenant)
        let rules: String = SystemKeyspaceName.cache.rawValue
        guard image.keyspace(named: record.qualify(rules)) != nil else { return }
        try await cluster.retrying {
            // Rules that are absent or still being imported have no mirror, and a write would fail their import.
            guard let revision = try await cluster.revision(of: rules, in: record.id), revision > 1
            else { return }
            let mark = CacheRule.restoreMark(at: revision)
            _ = try await cluster.keyspace(rules, in: record.id).call(mark)
        }
    }

    /// Gives the filled copy the partition's name, by way of the trash, which alone can rename.
    private func publish(_ staged: String) async throws {
        let move = TrashKeyspaceCopy(staged, of: name, keptForAtLeast: Self.stagingMilliseconds)
        try await cluster.client().perform(move)
        let image = try await cluster.metadata()
        try restorer.checkOwnership(in: image)
        let item = try image.trash.items(of: image.tenant(for: tenant)).last {
            $0.deletion.name == name
        }
        try await cluster.client().perform(RestoreTrashRequest(id: item?.id.number ?? 0))
    }

    /// Drops only a keyspace that this restore has created, and that still rejects clients.
    private func discard(isNew: Bool) async throws {
        let image = try await cluster.metadata()
        try restorer.checkOwnership(in: image)
        if let stagedName { return try await restorer.dropKeyspace(stagedName, in: image) }
        guard let record = image.keyspace(named: name) else { return }
        let id = try image.tenant(for: tenant).id
        let isImporting = try await cluster.revision(of: keyspace.name, in: id) == nil
        // An aborted import would leave a partition that serves none of its keys.
        if isNew || record.partition != nil, isImporting {
            try await restorer.dropKeyspace(name, in: image)
        } else if isImporting || isReplacement {
            let abort = ImportKeyspaceRequest(id: importID, step: .abort(ImportAbort()))
            try await client.keyspace(name, timeout: ClusterAccess.timeout).call(abort)
        }
    }

    private func checkNotMirrored(in image: MetadataImage) async throws {
        let id = try image.tenant(for: tenant).id
        let isMirrored = try await cluster.retrying {
            let api = try await cluster.keyspace(keyspace.name, in: id)
            // A copy that keeps revisions has no checkpoint key, and can look unused.
            let state = try await api.call(ImportKeyspaceRequest(mirror: MirrorUpdate()))
            if !state.mirrorCheckpoint.isEmpty, !state.isPromoted { return true }
            guard isReplacement else { return false }
            return try await !api.call(RangeRequest(key: Self.mirrorCheckpoint)).kvs.isEmpty
        }
        guard isMirrored else { return }
        throw CLIError(
            failure: "it was left as it is",
            cause: "it is a mirror's target",
            fix: "run 'martlet mirror promote' first"
        )
    }
}
