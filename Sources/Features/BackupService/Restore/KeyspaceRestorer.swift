internal import MartletAdministration
internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletKeyspaceWire
internal import MartletModel
internal import MartletNodeClient
internal import MartletServiceModel
internal import MartletSessions

/// Restores one keyspace; one that is replaced keeps serving its contents until the copy is complete.
struct KeyspaceRestorer: Sendable {
    /// The key that marks a mirror's copy until it is promoted.
    private static let mirrorCheckpoint: ByteSlice = "__martlet_mirror/checkpoint"

    /// The replaced keyspace may be a new one, which knows nothing of the revisions since the backup.
    private static let replacementBump: Int64 = 1_000_000_000

    private let restorer: Restorer
    private let keyspace: BackupCatalog.Keyspace
    private let tenant: BackupCatalog.Tenant
    private let isReplacement: Bool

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
        replacing replaced: Set<String>
    ) {
        self.restorer = restorer
        self.keyspace = keyspace
        self.tenant = tenant
        isReplacement = replaced.contains(tenant.item(keyspace))
    }

    func run() async throws {
        try await restorer.report.attempt(item) {
            let image = try await cluster.metadata()
            try restorer.checkOwnership(in: image)
            let exists = image.keyspace(named: name) != nil
            if exists { try await checkNotMirrored(in: image) }
            let changes = try await keepsAccess(in: image) ? [] : accessChanges()
            if isReplacement, !restorer.isDryRun {
                try await ReplacedKeyspaceCopy(of: name, in: image, restorer)?.make()
            }
            do {
                if !restorer.isDryRun { try await fill(exists: exists) }
            } catch let error as ClientError where error.isKeyspaceNotEmpty {
                // A client has begun to use the keyspace since the check.
                guard restorer.request.skipExisting == true else { throw error }
                return restorer.job.note("\(item) exists, and was kept")
            } catch {
                if isReplacement || !restorer.keepsPartial {
                    await restorer.cleanUp(item) { try await discard(isNew: !exists) }
                }
                throw error
            }
            restorer.report.changeAccess(changes.map { "\(item): \($0)" })
            restorer.report.complete(item)
            if isReplacement { restorer.report.replace(item) }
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
        let bump = restorer.request.bumpRevision ?? (isReplacement ? Self.replacementBump : 0)
        var options = KeyspaceImporter.Options(
            revisionBump: bump,
            marksCompacted: bump > 0,
            policy: isPlaced ? policy : nil
        )
        options.id = importID
        // The addresses of old instances may belong to other processes by now (ADR 54).
        if keyspace.name == SystemKeyspaceName.services.rawValue {
            options.leasedPrefix = InstanceRegistration.keyPrefix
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
        try await client.withEtcdConnector(timeoutSeconds: ClusterAccess.timeoutSeconds) {
            connect in
            _ = try await KeyspaceImporter.run(into: name, options: options, connect: connect) {
                importer in
                try await restorer.reader.forEach(keyspace.chunks) { _, bytes in
                    try await importer.write(bytes)
                    restorer.job.add(bytes: bytes.count)
                }
            }
        }
    }

    /// Drops only a keyspace that this restore has created, and that still rejects clients.
    private func discard(isNew: Bool) async throws {
        try await client.withEtcd(keyspace: nil, timeoutSeconds: ClusterAccess.timeoutSeconds) {
            etcd in
            let isImporting = try await etcd.keyspaces().contains {
                $0.name == name && $0.isImporting
            }
            if isNew, isImporting {
                try await etcd.dropKeyspace(name)
            } else if isImporting || isReplacement {
                try await etcd.abortImport(name, id: importID)
            }
        }
    }

    private func checkNotMirrored(in image: MetadataImage) async throws {
        let id = try image.tenant(for: tenant).id
        let mayKeepRevisions = image.level ?? .first >= .isolation
        guard isReplacement || mayKeepRevisions else { return }
        let isMirrored = try await cluster.retrying {
            try await cluster.withEtcd(in: id, keyspace: keyspace.name) { etcd in
                // A copy that keeps revisions has no checkpoint key, and can look unused.
                if mayKeepRevisions {
                    let query = ImportKeyspaceRequest(mirror: MirrorUpdate())
                    let state: ImportKeyspaceResponse = try await etcd.call(.importKeyspace, query)
                    if !state.mirrorCheckpoint.isEmpty, !state.isPromoted { return true }
                }
                guard isReplacement else { return false }
                let found: RangeResponse = try await etcd.call(
                    .range,
                    RangeRequest(key: Self.mirrorCheckpoint)
                )
                return !found.kvs.isEmpty
            }
        }
        guard isMirrored else { return }
        throw BackupError(
            failure: "it was left as it is",
            cause: "it is a mirror's target",
            fix: "run 'martlet mirror promote' first"
        )
    }

    private func keepsAccess(in image: MetadataImage) async throws -> Bool {
        guard isReplacement else { return false }
        let id = try image.tenant(for: tenant).id
        let status: AuthStatusResponse = try await cluster.retrying {
            try await cluster.withEtcd(in: id, keyspace: keyspace.name) {
                try await $0.call(.authStatus, AuthStatusRequest())
            }
        }
        guard status.authRevision > 1 else { return false }
        restorer.job.note(
            "\(item) keeps its current etcd users and roles, with authentication "
                + (status.enabled ? "enabled" : "disabled")
        )
        return true
    }

    /// Describes etcd's users and roles, which precede the keys in a snapshot.
    private func accessChanges() async throws -> [String] {
        let step = 64 << 10
        var decoder = KeyspaceFileDecoder()
        var changes: [String] = []
        var isPast = false
        for chunk in keyspace.chunks where !isPast {
            try await restorer.reader.forEach([chunk]) { _, bytes in
                for start in stride(from: 0, to: bytes.count, by: step) where !isPast {
                    for part in try decoder.append(bytes[start..<min(start + step, bytes.count)]) {
                        if case .version = part { isPast = true }
                        if case .access(let record) = part, let text = record.change {
                            changes.append(text)
                        }
                    }
                }
            }
        }
        return changes
    }
}

extension AccessRecord {
    fileprivate var change: String? {
        switch record {
        case .settings(let settings): settings.isEnabled ? "enable etcd's authentication" : nil
        case .user(let user):
            "add etcd user \(user.name) with roles [\(user.roles.joined(separator: ", "))]"
        case .role(let role): "add etcd role \(role.name)"
        case nil: nil
        }
    }
}
