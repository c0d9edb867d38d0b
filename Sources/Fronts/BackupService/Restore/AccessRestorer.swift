internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel

/// Adds a backup's settings, tenants, users, ACLs and quotas; what the cluster has set already stays.
///
/// Each step reads the current metadata, so it can be repeated after a failure.
struct AccessRestorer {
    let cluster: ClusterAccess
    let job: JobProgress

    func restore(settings: [String: String]) async throws {
        try await cluster.retrying {
            let current = try await cluster.metadata().clusterSettings.byName
            let missing = lacking(settings, in: current, "cluster setting")
            guard !missing.isEmpty else { return }
            try await cluster.withKafka {
                try await $0.changeClusterSettings(missing.map { ($0.key, $0.value) })
            }
        }
    }

    /// Creates the tenant, or adds its admins and regions.
    func restoreRecord(of tenant: BackupCatalog.Tenant) async throws {
        try await cluster.retrying {
            let existing = try await cluster.metadata().tenancy[name: tenant.name]
            try await cluster.withEtcd { try await restoreRecord(of: tenant, existing, $0) }
        }
    }

    /// Restores the users and ACLs, after which the tenant's clients can connect.
    func restoreIdentities(of tenant: BackupCatalog.Tenant) async throws {
        try await cluster.retrying {
            let image = try await cluster.metadata()
            try await cluster.withEtcd { client in
                try await restoreUsers(of: tenant, image, client)
                for start in stride(from: 0, to: tenant.acls.count, by: Self.aclsPerRequest) {
                    let acls = tenant.acls[start...].prefix(Self.aclsPerRequest)
                    try await add(
                        acls.map { tenant.qualified($0.message) },
                        to: tenant.name,
                        client
                    )
                }
            }
        }
    }

    /// Restores what could get in the way of the tenant's data, which may exceed a lowered quota.
    func restoreLimits(of tenant: BackupCatalog.Tenant) async throws {
        try await cluster.retrying {
            let image = try await cluster.metadata()
            guard let record = image.tenancy[name: tenant.name] else { return }
            let groups = [tenant.groupSettings] + (tenant.lookalikeGroupSettings ?? [])
            for (group, settings) in groups.joined() {
                let current = image.settings(ofGroup: record.id.qualify(id: ByteSlice(group)))
                    .byName
                let missing = lacking(
                    settings,
                    in: current,
                    "group \(tenant.qualify(group)): setting"
                )
                guard !missing.isEmpty else { continue }
                try await cluster.withKafka(in: record.id) {
                    try await $0.setGroup(group, missing.map { ($0.key, $0.value) })
                }
            }
            let current = record.quotasByUser
            try await cluster.withEtcd { client in
                for (user, quotas) in tenant.quotas {
                    let limits = lacking(
                        quotas,
                        in: current.first { ExactName($0.key) == ExactName(user) }?.value ?? [:],
                        "tenant \(tenant.name): quota"
                    )
                    .map { QuotaLimit(name: $0.key, value: $0.value) }
                    guard !limits.isEmpty else { continue }
                    let name = user.isEmpty ? user : tenant.qualify(user)
                    _ = try await client.setQuotas(limits, tenant: tenant.name, user: name)
                }
                if tenant.isSuspended, !record.isSuspended {
                    _ = try await client.setSuspended(true, tenant: tenant.name)
                }
            }
        }
    }

    /// Few enough that the largest ACLs fit in a request.
    private static let aclsPerRequest = 250

    /// The gRPC status code `INVALID_ARGUMENT`.
    private static let invalidArgument = 3

    /// Skips and notes the ACLs that cannot match a request, which earlier releases accepted.
    private func add(_ acls: [TenantACL], to tenant: String, _ client: EtcdClient) async throws {
        do throws(ClientError) {
            _ = try await client.addACLs(acls, tenant: tenant)
        } catch {
            guard case .refused(Self.invalidArgument, let reason) = error else { throw error }
            if acls.count == 1, let acl = acls.first {
                let rule = "\(acl.user) on \(acl.resourceType) \(acl.resourceName)"
                return job.note("tenant \(tenant): skipped an ACL for \(rule): \(reason)")
            }
            for acl in acls { try await add([acl], to: tenant, client) }
        }
    }

    private func restoreRecord(
        of tenant: BackupCatalog.Tenant,
        _ existing: TenantRecord?,
        _ client: EtcdClient
    ) async throws {
        guard let existing else {
            _ = try await client.createTenant(
                tenant.name,
                admins: tenant.admins.map(tenant.qualify),
                regions: tenant.regions
            )
            return
        }
        let admins = existing.admins + tenant.admins.filter { !existing.isAdmin($0) }
        let regions = existing.regions.isEmpty ? tenant.regions : existing.regions
        guard admins != existing.admins || regions != existing.regions else { return }
        _ = try await client.updateTenant(
            tenant.name,
            admins: admins == existing.admins ? nil : admins.map(tenant.qualify),
            regions: regions == existing.regions ? nil : regions
        )
    }

    private func restoreUsers(
        of tenant: BackupCatalog.Tenant,
        _ image: MetadataImage,
        _ client: EtcdClient
    ) async throws {
        for (local, credentials) in tenant.users.sorted(by: { $0.key < $1.key }) {
            let name = tenant.qualify(local)
            guard image.users[name] == nil else {
                job.note("user \(name) exists, and keeps its password")
                continue
            }
            let request = SetUserRequest(
                name: name,
                credentials: credentials.map(\.message),
                isNew: true
            )
            let _: SetUserResponse = try await client.call(.setUser, request)
        }
    }

    /// The entries that `current` lacks; those that it has with another value are noted.
    private func lacking<Value: Equatable>(
        _ wanted: [String: Value],
        in current: [String: Value],
        _ subject: String
    ) -> [String: Value] {
        for (name, value) in wanted {
            guard let kept = current[name], kept != value else { continue }
            job.note("\(subject) \(name) stays \(kept); the backup has \(value)")
        }
        return wanted.filter { current[$0.key] == nil }
    }
}

extension BackupCatalog.Tenant {
    /// Adds the prefix that the cluster removes, so that a stored `acme/*` does not become `*`.
    fileprivate func qualified(_ stored: TenantACL) -> TenantACL {
        var acl = stored
        acl.user = ACLBinding.principal(of: qualify(ACLPrincipal.userName(in: stored.user)))
        if [ACLResourceType.topic.name, ACLResourceType.keyspace.name].contains(acl.resourceType) {
            acl.resourceName = qualify(stored.resourceName)
        }
        return acl
    }
}
