internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletResources

/// Decides which of a backup's logins and grants a restore writes (docs/design/backups.md).
///
/// They count only for a tenant that is new to the cluster, or if the request accepts them. Otherwise
/// an existing tenant gets none, and one that the restore creates gets what its original still has.
struct AccessPlan: Sendable {
    /// Decided by the job's first attempt, after which the cluster has had every tenant.
    let progress: RestoreRecord.Access

    /// What the plan says about access.
    private(set) var effects: [String] = []
    private(set) var risks: [(name: String, description: String, fix: String)] = []

    /// What happens to the etcd users and roles of each keyspace, by item.
    private(set) var keyspaces: [String: KeyspaceAccess] = [:]

    private let request: RestoreRequest
    private let positions: [String: Int]
    private let isOwnBackup: Bool

    /// `isEmpty` tells whether the cluster has neither data nor access rules of its own.
    init(_ restorer: Restorer, _ plan: RestorePlan, in image: MetadataImage, isEmpty: Bool) {
        let request: RestoreRequest = restorer.request
        let names: [String] = plan.catalog.tenants.map(\.name)
        let isOwn: Bool =
            image.identity != nil && image.identity == restorer.reader.manifest.summary.identity
        var first = RestoreRecord.Access()
        for (position, name) in names.enumerated() {
            let isKnown: Bool = [name, request.tenant ?? name].contains {
                $0 == TenantName.ofDefault ? !isEmpty : image.tenancy.hasHad($0)
            }
            if !isOwn, !isKnown { first.new.insert(position) }
            if first.new.contains(position) || image.tenancy[name: name] == nil {
                first.pending.insert(position)
            }
        }
        progress = restorer.record.access ?? first
        positions = Dictionary(zip(names, 0...)) { $1 }
        (self.request, isOwnBackup) = (request, isOwn)
    }

    private var isAccepted: Bool { request.accept?.contains(LossPlan.oldAccessRisk) == true }

    func position(of tenant: String) -> Int { positions[tenant] ?? -1 }

    /// Whether the tenant gets the backup's access as it is.
    func followsBackup(_ tenant: String) -> Bool {
        isAccepted || progress.new.contains(position(of: tenant))
    }

    /// The access to add to a tenant, given the cluster's metadata at that moment; nil if there is none.
    func additions(
        to tenant: BackupCatalog.Tenant,
        in image: MetadataImage
    ) -> BackupCatalog.Tenant? {
        guard isAccepted || progress.pending.contains(position(of: tenant.name)) else { return nil }
        let name: String = request.tenant ?? tenant.name
        let original: TenantRecord? =
            name == tenant.name ? nil : image.tenancy.record(includingDeleted: name)
        let granted: BackupCatalog.Tenant =
            followsBackup(tenant.name) ? tenant : tenant.confirmed(by: original, in: image)
        guard let original, !progress.new.contains(position(of: tenant.name)) else {
            return granted
        }
        return granted.restricted(like: original)
    }

    /// The backup's cluster settings, without one that would map certificates to other users.
    func settings(of plan: RestorePlan) -> [String: String] {
        plan.catalog.settings.filter {
            $0.key != ClusterConfigChange.principalRulesSetting
                || followsBackup(TenantName.ofDefault)
        }
    }

    /// Finds out who can log in afterwards, what is left out, and what would lose its protection.
    ///
    /// - Returns: The keyspaces whose users cannot be read, which must not be restored.
    mutating func survey(
        _ plan: RestorePlan,
        of catalog: BackupCatalog,
        in image: MetadataImage,
        _ restorer: Restorer
    ) async throws -> Set<String> {
        var unreadable: Set<String> = []
        for tenant in plan.catalog.tenants {
            let added: BackupCatalog.Tenant? =
                plan.includesAccess ? additions(to: tenant, in: image) : nil
            var logins: [String] = added?.principals ?? []
            var omitted: [String] = tenant.access(missingFrom: added, and: image)
            if tenant.name == TenantName.ofDefault {
                let taken: [String: String] = settings(of: plan)
                omitted += plan.catalog.settings.keys
                    .filter { taken[$0] == nil && image.clusterSetting($0) == nil }
                    .map { "cluster setting \($0)" }
            }
            let isTrusted: Bool = followsBackup(tenant.name)
            let areSmall: Bool = tenant.keyspaces.allSatisfy { restorer.reader.isSmall($0.chunks) }
            let found: [KeyspaceAccess?] = try await tenant.keyspaces.concurrentMap(
                limit: areSmall ? BackupLimits.parallelSmallItems : BackupLimits.parallelTransfers
            ) { keyspace in
                var access: KeyspaceAccess?
                try await restorer.report.attempt(tenant.item(keyspace)) {
                    access = try await KeyspaceAccess(
                        keyspace,
                        of: tenant,
                        isTrusted: isTrusted,
                        in: image,
                        restorer
                    )
                }
                return access
            }
            for (item, access) in zip(tenant.keyspaces.map(tenant.item), found) {
                if access == nil { unreadable.insert(item) }
                keyspaces[item] = access
                logins += (access?.logins ?? []).map { "etcd user \($0) of \(item)" }
                if access?.isOutdated == true { omitted.append("the etcd users of \(item)") }
                for exposure in access?.exposures ?? [] { addExposure("\(item) \(exposure)") }
            }
            checkRules(of: tenant, adding: added, from: catalog, in: image)
            report(logins, omitted, of: tenant.name, to: restorer.job)
        }
        if isAccepted {
            let text = "logins and grants that were removed since the backup return"
            risks.append(
                (LossPlan.oldAccessRisk, text, "leave out --accept \(LossPlan.oldAccessRisk)")
            )
        }
        return unreadable
    }

    private mutating func report(
        _ logins: [String],
        _ omitted: [String],
        of tenant: String,
        to job: JobProgress
    ) {
        if !logins.isEmpty, effects.count < BackupJob.listedMax {
            let names: String = logins.abridged(to: BackupJob.listedMax)
            effects.append("these can log in to tenant \(tenant): \(names)")
        }
        guard !omitted.isEmpty else { return }
        job.note(
            "the backup's access to tenant \(tenant) may be outdated, so this is left out unless "
                + "you add --accept \(LossPlan.oldAccessRisk): \(omitted.abridged(separator: "; "))"
        )
    }

    private mutating func addExposure(_ description: String) {
        guard risks.count < BackupJob.listedMax else { return }
        let fix: String =
            "add such restrictions first, or take the backup's with --accept \(LossPlan.oldAccessRisk)"
        risks.append((LossPlan.accessRisk, description, fix))
    }

    /// Finds the rules that restrict data where it comes from, and would not where it is restored.
    private mutating func checkRules(
        of tenant: BackupCatalog.Tenant,
        adding added: BackupCatalog.Tenant?,
        from catalog: BackupCatalog,
        in image: MetadataImage
    ) {
        let source: String = request.tenant ?? tenant.name
        let saved: [ACLBinding] =
            isOwnBackup ? [] : catalog.tenants.first { $0.name == source }?.rules ?? []
        let before: [ACLBinding] =
            saved + (image.tenancy.record(includingDeleted: source)?.acls ?? [])
        let after: [ACLBinding] =
            (image.tenancy[name: tenant.name]?.acls ?? []) + (added?.rules ?? [])
        let kept: Set<ACLBinding> = Set(after)
        let isOpen: Bool = !image.tenancy.requiresAuthentication
        var lost: [String] = []
        for rule in before where isOpen || !rule.isAllowed {
            guard let resource = request.destination(ofWhatIsCoveredBy: rule),
                request.isRenaming && request.tenant == nil || !kept.contains(rule)
            else { continue }
            // In an open cluster, any rule closes a resource.
            let isReplaced: Bool = after.contains {
                $0.covers(resource) && (rule.isAllowed || $0.deniesAsMuch(as: rule))
            }
            if !isReplaced { lost.append(rule.text) }
        }
        guard !lost.isEmpty else { return }
        addExposure(
            "data of tenant \(source) would no longer be restricted by these ACLs: "
                + Set(lost).sorted().abridged(separator: "; ")
        )
    }
}

extension RestoreRequest {
    /// The name under which the restore writes data that a rule covers; nil if it writes none.
    fileprivate func destination(ofWhatIsCoveredBy rule: ACLBinding) -> ACLResource? {
        let same = ACLResource(rule.type, rule.name)
        guard let name = (topic ?? keyspace).map(TenantName.localName) else {
            let holdsData: Bool =
                cachePrefix == nil ? rule.type != .cluster : rule.type == .cacheKey
            return holdsData ? same : nil
        }
        let type: ACLResourceType = topic == nil ? .keyspace : .topic
        return rule.covers(ACLResource(type, ByteSlice(name)))
            ? ACLResource(type, ByteSlice(newName ?? name)) : nil
    }
}

extension ACLBinding {
    fileprivate func deniesAsMuch(as other: ACLBinding) -> Bool {
        !isAllowed && [other.operation, .all].contains(operation)
            && [other.principal, Self.everyUser].contains(principal)
            && [other.host, Self.everyHost].contains(host)
    }
}

extension Tenancy {
    fileprivate func record(includingDeleted name: String) -> TenantRecord? {
        self[name: name] ?? deleted[key: name]?.record
    }

    fileprivate func hasHad(_ name: String) -> Bool {
        record(includingDeleted: name) != nil
            || defaultTenant.access.deletionTime(of: .tenant(name)) != nil
    }
}

extension MetadataImage {
    /// Whether nothing but its admins has been added to the cluster; keys are not considered.
    var isUnused: Bool {
        let tenant: TenantRecord = tenancy.defaultTenant
        return !tenancy.hasHadTenants && tenant.acls.isEmpty && tenant.access.isEmpty
            && users.users.allSatisfy { tenant.isAdmin($0.name) }
            && topics.allSatisfy { SystemTopic.isReserved($0.name) }
    }
}
