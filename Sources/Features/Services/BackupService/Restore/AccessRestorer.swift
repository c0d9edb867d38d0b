internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// Adds a tenant with its admins, users and ACLs, and reports each change.
///
/// A dry run takes the same path without the writes, so it names the same changes.
struct AccessRestorer {
    /// Few enough that the largest ACLs fit in a request.
    private static let aclsPerRequest = 250

    private let restorer: Restorer
    private let tenant: BackupCatalog.Tenant
    private var cluster: ClusterAccess { restorer.cluster }
    private var report: RestoreReport { restorer.report }

    /// Whether the restore brings principal mapping rules, which a dry run does not find in the cluster.
    private let mapsSubjects: Bool

    private init(_ restorer: Restorer, _ tenant: BackupCatalog.Tenant, mapsSubjects: Bool) {
        self.mapsSubjects = mapsSubjects
        self.restorer = restorer
        self.tenant = tenant
    }

    /// Creates the tenant without any login, or adds its regions.
    static func createTenant(_ tenant: BackupCatalog.Tenant, for restorer: Restorer) async throws {
        try await Self(restorer, tenant, mapsSubjects: false).restoreRecord()
    }

    /// Adds the access that the plan allows, after which the tenant's clients can connect.
    ///
    /// The job records that, so that resuming it does not undo later changes.
    static func restore(
        _ tenant: BackupCatalog.Tenant,
        after preflight: RestorePreflight,
        for restorer: Restorer
    ) async throws {
        let image: MetadataImage = try await restorer.cluster.metadata()
        guard let added = preflight.access.additions(to: tenant, in: image) else { return }
        let rules: String? = preflight.plan.catalog.settings[
            ClusterConfigChange.principalRulesSetting
        ]
        guard try await Self(restorer, added, mapsSubjects: rules != nil).restoreIdentities(image),
            !restorer.isDryRun
        else { return }
        let position: Int = preflight.access.position(of: tenant.name)
        try await restorer.cluster.commit("the access of tenant \(tenant.name)") { image in
            try restorer.checkOwnership(in: image)
            guard var record = image.restore(restorer.record.job),
                record.access?.pending.contains(position) == true
            else { return [] }
            record.access?.pending.remove(position)
            let setting = TopicSetting(name: record.settingName, value: try record.settingValue())
            return [.clusterConfigured(ClusterConfigChange(settings: [setting]))]
        }
    }

    private func restoreRecord() async throws {
        guard let existing = try await cluster.metadata().tenancy[name: tenant.name] else {
            return try await change(["create tenant \(tenant.name)"]) { client in
                guard try await cluster.metadata().tenancy[name: tenant.name] == nil else { return }
                try await client.perform(
                    CreateTenantRequest(name: tenant.name, regions: tenant.regions)
                )
            }
        }
        guard existing.regions.isEmpty, !tenant.regions.isEmpty else { return }
        let regions = tenant.regions.joined(separator: ", ")
        try await change(["confine tenant \(tenant.name) to \(regions)"]) {
            try await $0.perform(
                UpdateTenantRequest(name: tenant.name, regions: tenant.regions, setRegions: true)
            )
        }
    }

    /// Restrictions precede the rights that they limit; returns whether everything was added.
    private func restoreIdentities(_ image: MetadataImage) async throws -> Bool {
        let record = image.tenancy[name: tenant.name]
        if tenant.isSuspended, record?.isSuspended != true {
            try await change(["suspend tenant \(tenant.name)"]) {
                _ = try await $0.perform(SuspendTenantRequest(name: tenant.name, isSuspended: true))
            }
        }
        try await restoreAccess(beside: record?.access ?? TenantAccess())
        var outcomes: [Bool] = []
        for (local, credentials) in tenant.users.sorted(by: { $0.key < $1.key }) {
            let name = tenant.qualify(local)
            guard image.users[name] == nil else {
                restorer.job.note("user \(name) exists, and keeps its password")
                continue
            }
            let request = SetUserRequest(
                name: name,
                credentials: credentials.map(\.message),
                isNew: true
            )
            let isCreated: Bool = try await report.attempt("user \(name)") {
                try await change(["create user \(name) with its backed-up password"]) { client in
                    guard try await cluster.metadata().users[name] == nil else { return }
                    try await client.perform(request)
                }
            }
            outcomes.append(isCreated)
        }
        let isGranted: Bool = try await report.attempt("ACLs and admins of tenant \(tenant.name)") {
            try await restoreACLs(beside: Set(record?.acls ?? []))
            try await add(admins: tenant.admins.filter { record?.isAdmin($0) != true })
        }
        return isGranted && !outcomes.contains(false)
    }

    private func add(admins added: [String]) async throws {
        guard !added.isEmpty else { return }
        let role: String =
            tenant.name == TenantName.ofDefault
            ? "a cluster admin" : "an admin of tenant \(tenant.name)"
        try await change(added.map { "make \(tenant.qualify($0)) \(role)" }) { client in
            let current = try await cluster.metadata().tenant(for: tenant)
            let admins = current.admins + added.filter { !current.isAdmin($0) }
            try await client.perform(
                UpdateTenantRequest(
                    name: tenant.name,
                    admins: admins.map(tenant.qualify),
                    setAdmins: true
                )
            )
        }
    }

    /// Adds revocations and groups; a failure stops the restore of the grants that they restrict.
    private func restoreAccess(beside existing: TenantAccess) async throws {
        // A user may have been deleted again, at a later time.
        let known = existing.revocations.map {
            ($0.credential.description, $0.isDeletion ? $0.revokedAt : Int64.max)
        }
        let revokedAt = Dictionary(known, uniquingKeysWith: max)
        for entry in tenant.revocations ?? [] where entry.revokedAt > revokedAt[entry.id] ?? .min {
            guard let id = CredentialID(entry.id) else {
                throw OperationError(.invalid, "the backup has an invalid credential ID")
            }
            let revocation = Revocation(
                id,
                at: entry.revokedAt,
                loggingOut: entry.user,
                coversEarlier: entry.coversEarlier
            )
            try await change(["revoke \(id) in tenant \(tenant.name)"]) { _ in
                try await cluster.client().perform(
                    RevokeCredential(revocation, tenant: tenant.name)
                )
            }
        }
        for group in tenant.userGroups ?? [] {
            let name = "user group \(tenant.qualify(group.name))"
            guard !existing.groups.contains(where: { $0.name == ExactName(group.name) }) else {
                restorer.job.note("\(name) exists, and keeps its members")
                continue
            }
            let members = group.members.map { ACLBinding.principal(of: tenant.qualify($0)) }
            try await change(["create \(name) of \(group.members.joined(separator: ", "))"]) { _ in
                try await cluster.client().perform(
                    SetUserGroup(group.name, members: members, tenant: tenant.name)
                )
            }
        }
    }

    /// Reports `changes` once the repeatable `write` has succeeded.
    private func change(
        _ changes: [String],
        _ write: (NodeClient) async throws -> Void
    ) async throws {
        if !restorer.isDryRun {
            try await cluster.retrying {
                // A removed admin must not get its role back from the backup.
                try await restorer.job.admin?.confirm()
                try await write(cluster.client())
            }
        }
        report.changeAccess(changes)
    }

    /// Deny rules come first, so that a failure never leaves a grant without its exceptions.
    private func restoreACLs(beside existing: Set<ACLBinding>) async throws {
        var missing = tenant.acls.map(\.message).filter {
            $0.binding.map(existing.contains) != true
        }
        if restorer.isDryRun {
            let image = try await cluster.metadata()
            missing = missing.filter { acl in
                guard let problem = problem(with: acl, in: image) else { return true }
                noteSkipped(acl, TenancyError.invalidACL(problem).description)
                return false
            }
        }
        let acls = missing.filter(\.isDeny) + missing.filter { !$0.isDeny }
        for start in stride(from: 0, to: acls.count, by: Self.aclsPerRequest) {
            try await add(Array(acls[start...].prefix(Self.aclsPerRequest)))
        }
    }

    /// Skips and notes the ACLs that cannot match a request, which earlier releases accepted.
    private func add(_ acls: [TenantACL]) async throws {
        do {
            try await change([]) {
                _ = try await $0.perform(
                    AddACLsRequest(tenant: tenant.name, acls: acls.map(tenant.qualified))
                )
            }
            report.changeACLs(acls.map { "tenant \(tenant.name): \($0.rule)" })
        } catch  where error.failureReason == .invalid {
            guard acls.count > 1 else { return noteSkipped(acls[0], "\(error)") }
            for acl in acls { try await add([acl]) }
        }
    }

    private func noteSkipped(_ stored: TenantACL, _ reason: String) {
        let acl = tenant.qualified(stored)
        let rule = "\(acl.user) on \(acl.resourceType) \(acl.resourceName)"
        restorer.job.note("tenant \(tenant.name): skipped an ACL for \(rule): \(reason)")
    }

    /// Why the cluster would reject an ACL once the tenant and its users are restored.
    private func problem(with acl: TenantACL, in image: MetadataImage) -> String? {
        guard let binding = acl.binding else { return "its resource type or operation is unknown" }
        let user = ACLPrincipal.userName(in: acl.user)
        guard tenant.users[user] == nil else { return binding.problem }
        let record =
            image.tenancy[name: tenant.name] ?? TenantRecord(id: TenantID(.max), name: tenant.name)
        let isAnyNameValid = restorer.acceptsTokens || mapsSubjects && user.contains("=")
        return binding.problem(in: record, of: image, acceptsTokens: isAnyNameValid)
    }
}

extension BackupCatalog.Tenant {
    /// Adds the prefix that the cluster removes, so that a stored `acme/*` does not become `*`.
    fileprivate func qualified(_ stored: TenantACL) -> TenantACL {
        var acl = stored
        if !ACLPrincipal.isGroup(stored.user) {
            acl.user = ACLBinding.principal(of: qualify(ACLPrincipal.userName(in: stored.user)))
        }
        if [ACLResourceType.topic.name, ACLResourceType.keyspace.name].contains(acl.resourceType) {
            acl.resourceName = qualify(stored.resourceName)
        }
        return acl
    }
}
