internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletCredentials
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel

/// Copies a running cluster into a `BackupWriter`, one tenant after another.
///
/// Transactions and consumer groups never span tenants, so each tenant has a cut of its own.
struct BackupCreator: Sendable {
    let cluster: ClusterAccess
    let writer: BackupWriter
    let job: JobProgress

    func run() async throws -> BackupSummary {
        let image = try await cluster.metadata()
        var catalog = BackupCatalog()
        catalog.requiresAuthentication = image.tenancy.requiresAuthentication
        catalog.settings = image.clusterSettings.portable
        let parents = Dictionary(writer.parent.tenants.map { ($0.name, $0) }) { first, _ in first }
        for record in image.tenancy.tenants {
            do {
                catalog.tenants.append(try await copy(record, in: image, parents[record.name]))
            } catch {
                try Task.checkCancellation()
                // A tenant that is deleted meanwhile is left out.
                guard try await cluster.metadata().tenancy[record.id] == nil else { throw error }
            }
        }
        return try await writer.finish(catalog)
    }

    private func copy(
        _ record: TenantRecord,
        in image: MetadataImage,
        _ parent: BackupCatalog.Tenant?
    ) async throws -> BackupCatalog.Tenant {
        var tenant = BackupCatalog.Tenant(record, in: image)
        tenant.acls = try await cluster.retrying {
            try await cluster.withEtcd { try await $0.acls(tenant: record.name).acls }
        }.map(BackupCatalog.ACL.init)
        // Keyspaces come first, so that offsets which an application keeps there are within the cut.
        let isRegistry = { (keyspace: KeyspaceRecord) in
            TenantName.localName(of: keyspace.name) == SystemKeyspaceName.schemas.rawValue
        }
        try await copy(
            image.keyspaces(of: record).filter { !isRegistry($0) },
            of: record,
            into: &tenant
        )
        var latest = image
        if !image.topics(of: record).isEmpty {
            var copier = TopicsCopier(
                cluster,
                writer,
                job,
                of: record,
                parent: parent?.topics ?? []
            )
            let contents = try await copier.run()
            (tenant.topics, tenant.groups) = (contents.topics, contents.groups)
            tenant.shareGroups = contents.shareGroups
            for name in contents.unfinished { omit("topic \(name)", from: &tenant) }
            latest = try await cluster.metadata()
        }
        // Schemas come last, because each is registered before the first record that needs it.
        try await copy(latest.keyspaces(of: record).filter(isRegistry), of: record, into: &tenant)
        return tenant
    }

    private func omit(_ resource: String, from tenant: inout BackupCatalog.Tenant) {
        tenant.omitted = (tenant.omitted ?? []) + [resource]
        job.note("\(resource) is left out, because its restore or import is unfinished")
    }

    private func copy(
        _ keyspaces: [KeyspaceRecord],
        of record: TenantRecord,
        into tenant: inout BackupCatalog.Tenant
    ) async throws {
        guard !keyspaces.isEmpty else { return }
        let importing = try await cluster.retrying {
            try await cluster.withEtcd(in: record.id) {
                try await $0.keyspaces().filter(\.isImporting).map(\.group)
            }
        }
        for keyspace in keyspaces where importing.contains(keyspace.group.number) {
            omit("keyspace \(keyspace.name)", from: &tenant)
        }
        tenant.keyspaces += try await keyspaces.filter { !importing.contains($0.group.number) }
            .concurrentMap(limit: BackupLimits.parallelTransfers) { try await copy($0, of: record) }
            .flatMap(\.self)
    }

    /// Returns nothing if the keyspace is dropped meanwhile.
    private func copy(
        _ record: KeyspaceRecord,
        of tenant: TenantRecord
    ) async throws -> [BackupCatalog.Keyspace] {
        var keyspace = BackupCatalog.Keyspace(name: TenantName.localName(of: record.name))
        keyspace.replicas = record.policy.replicas
        keyspace.regions = record.policy.regions
        keyspace.leaderRegion = record.policy.leaderRegion
        do {
            keyspace.chunks = try await cluster.retrying { [name = keyspace.name] in
                try await cluster.withEtcd(in: tenant.id, keyspace: name, snapshot)
            }
            return [keyspace]
        } catch {
            guard record.group != .defaultKeyspace,
                try await cluster.metadata().keyspace(of: record.group) == nil
            else { throw error }
            return []
        }
    }

    private func snapshot(_ client: EtcdClient) async throws -> [BackupCatalog.Chunk] {
        // A snapshot is served from the local replica, which this read brings up to date.
        let _: RangeResponse = try await client.call(
            .range,
            RangeRequest(key: "\0", countOnly: true)
        )
        var builder = ChunkBuilder(writer, comparesContent: true)
        var position: Int64 = 0
        try await client.stream(.snapshot, SnapshotRequest()) { (response: SnapshotResponse) in
            position += Int64(response.blob.count)
            try await builder.append(response.blob, upTo: position)
        }
        // A stream that is cancelled just ends.
        try Task.checkCancellation()
        try await builder.flush(at: position)
        return builder.chunks
    }
}

extension BackupCatalog.Tenant {
    /// Everything but the ACLs and the data.
    fileprivate init(_ record: TenantRecord, in image: MetadataImage) {
        self.init(name: record.name)
        (isSuspended, admins, regions) = (record.isSuspended, record.admins, record.regions)
        quotas = record.quotasByUser
        if !record.clientQuotas.isEmpty {
            clientQuotas = record.clientQuotas.map {
                .init(
                    user: $0.entity.user?.text,
                    client: $0.entity.client.text,
                    limits: $0.quotas.byName
                )
            }
        }
        if !record.access.isEmpty {
            userGroups = record.access.groups.map {
                .init(name: $0.name.text, members: $0.members.map(\.text))
            }
            revocations = record.access.revocations.map {
                .init(
                    id: "\($0.credential)",
                    revokedAt: $0.revokedAt,
                    user: $0.user?.text,
                    coversEarlier: $0.coversEarlier
                )
            }
        }
        for user in image.users(of: record) {
            let name = record.isDefault ? user.name : TenantName.localName(of: user.name)
            users[name] = user.credentials.map {
                BackupCatalog.Credential(
                    UserCredential(
                        mechanism: UInt32($0.mechanism.rawValue),
                        iterations: UInt32($0.iterations),
                        salt: $0.salt,
                        storedKey: $0.storedKey,
                        serverKey: $0.serverKey
                    )
                )
            }
        }
        for config in image.groupConfigs {
            guard let id = record.id.localID(of: config.group) else { continue }
            if groupSettings[id.text] == nil {
                groupSettings[id.text] = config.settings.byName
            } else {
                let entry = [id.text: config.settings.byName]
                lookalikeGroupSettings = (lookalikeGroupSettings ?? []) + [entry]
            }
        }
    }
}

extension TenantRecord {
    /// The quotas as `BackupCatalog.Tenant` has them.
    var quotasByUser: [String: [String: UInt64]] {
        var all: [String: [String: UInt64]] = [:]
        // The names are those of the Tenants service. In reverse, the entry that applies is written last.
        let listedNames = [UserQuotas.everyUser: "*", "*": "CN=*"]
        let ofUsers = userQuotas.reversed().map { (listedNames[$0.user] ?? $0.user, $0.quotas) }
        for (user, quotas) in ofUsers + [("", quotas)] {
            for kind in quotas.kinds { all[user, default: [:]][kind.name] = quotas[kind] }
        }
        return all
    }
}

extension Quotas {
    var byName: [String: UInt64] { kinds.reduce(into: [:]) { $0[$1.name] = self[$1] } }
}

extension [TopicSetting] {
    var byName: [String: String] { Dictionary(map { ($0.name, $0.value) }) { $1 } }

    /// The settings without the cluster's own state, which another cluster must never share.
    var portable: [String: String] { byName.filter { !InternalSetting.includes($0.key) } }
}
