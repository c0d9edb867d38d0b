internal import MartletModel

// The tenancy records. A rejected change leaves the image as it was.
extension Controller {
    private struct Rejection: Error {
        let refusal: MetadataRefusal

        init(_ error: TenancyError) { refusal = .tenancy(error) }

        init(refusal: MetadataRefusal) { self.refusal = refusal }
    }

    mutating func changeTenancy(_ change: TenancyChange, hints: PlacementHints) -> MetadataDelta {
        let former = image
        do throws(Rejection) {
            let delta = try perform(change, hints: hints)
            image.tenancy.version += 1
            return delta
        } catch {
            image = former
            return .refused(error.refusal)
        }
    }

    private mutating func perform(
        _ change: TenancyChange,
        hints: PlacementHints
    ) throws(Rejection) -> MetadataDelta {
        switch change {
        case .authenticationSet(let isRequired, let admins):
            guard isRequired || image.tenancy.tenants.count == 1 else {
                throw Rejection(.tenantsExist)
            }
            image.tenancy.requiresAuthentication = isRequired
            let tenant = image.tenancy.defaultTenant
            try setAdmins(tenant.admins + admins, of: tenant)
        case .tenantCreated(let name, let admins, let regions, let quotas):
            return try createTenant(name, admins, regions, quotas, hints: hints)
        case .tenantUpdated(let name, let admins, let regions):
            if let admins { try setAdmins(admins, of: tenant(named: name)) }
            let tenant = try tenant(named: name)
            if let regions { try setRegions(regions, of: tenant) }
        case .tenantSuspended(let name, let isSuspended):
            var tenant = try tenant(named: name)
            guard !tenant.isDefault else { throw Rejection(.defaultTenant) }
            tenant.isSuspended = isSuspended
            image.tenancy.put(tenant)
        case .tenantDeleted(let name):
            let tenant = try tenant(named: name)
            guard !tenant.isDefault else { throw Rejection(.defaultTenant) }
            return erase(tenant)
        case .aclsCreated(let id, let acls): try add(acls, to: tenant(id))
        case .aclsDeleted(let id, let filters):
            var tenant = try tenant(id)
            let matches = filters.map { tenant.candidates(for: $0).filter($0.matchesSlot) }
            let matched = Set(matches.joined())
            tenant.acls.removeAll(where: matched.contains)
            image.tenancy.put(tenant)
            return .aclsDeleted(matches)
        case .quotasSet(let id, let user, let quotas, let removed):
            try setQuotas(quotas, removing: removed, of: user, in: tenant(id))
        case .clientQuotasSet(let id, let quotas, let removed):
            var tenant = try tenant(id)
            if let error = tenant.set(quotas, removing: removed) { throw Rejection(error) }
            image.tenancy.put(tenant)
        case .accessChanged(let id, let change):
            let tenant = try tenant(id)
            if let error = image.tenancy.apply(change, to: tenant) { throw Rejection(error) }
        case .rangesUnsupported: throw Rejection(.invalidACL("the host must be an IP address or *"))
        }
        return .tenancyChanged
    }

    private func tenant(named name: String) throws(Rejection) -> TenantRecord {
        guard let tenant = image.tenancy[name: name] else { throw Rejection(.tenantNotFound(name)) }
        return tenant
    }

    private func tenant(_ id: TenantID) throws(Rejection) -> TenantRecord {
        guard let tenant = image.tenancy[id] else {
            throw Rejection(.tenantNotFound("#\(id.number)"))
        }
        return tenant
    }

    private mutating func createTenant(
        _ name: String,
        _ admins: [String],
        _ regions: [String],
        _ quotas: Quotas,
        hints: PlacementHints
    ) throws(Rejection) -> MetadataDelta {
        guard TenantName.isValid(name) else { throw Rejection(.invalidName(name)) }
        guard image.tenancy[name: name] == nil else { throw Rejection(.tenantExists(name)) }
        guard image.tenancy.deleted[key: name] == nil else { throw Rejection(.tenantInTrash(name)) }
        guard image.tenancy.requiresAuthentication else {
            throw Rejection(.authenticationNotRequired)
        }
        let count = image.tenancy.tenants.count + image.tenancy.deleted.count
        guard count <= Limits.tenantsMax, image.tenancy.lastID.number < .max
        else { throw Rejection(.limitExceeded("tenants", limit: Limits.tenantsMax)) }
        if let user = image.users.users.first(where: { TenantName.split($0.name)?.tenant == name })
        {
            throw Rejection(.userHasPrefix(user: user.name))
        }
        image.tenancy.lastID = TenantID(image.tenancy.lastID.number + 1)
        var tenant = TenantRecord(id: image.tenancy.lastID, name: name)
        tenant.quotas = quotas
        try setAdmins(admins, of: tenant)
        try setRegions(regions, of: self.tenant(tenant.id))
        let delta = createKeyspace(tenant.qualify(KeyspaceName.ofDefault), hints: hints)
        if case .refused(let refusal) = delta { throw Rejection(refusal: refusal) }
        return delta
    }

    /// Removes a tenant for good, with all that it owns.
    mutating func erase(_ tenant: TenantRecord) -> MetadataDelta {
        let topics = image.topics(of: tenant, includingDeleted: true)
        let keyspaces = image.keyspaces(of: tenant, includingDeleted: true)
        for item in image.trash.items(of: tenant) { image.trash.remove(item.id) }
        for topic in topics { image.drop(topic) }
        for keyspace in keyspaces { image.drop(keyspace) }
        for user in image.users(of: tenant) { image.users.drop(user.name) }
        image.groupConfigs.removeAll { tenant.id.localID(of: $0.group) != nil }
        image.tenancy.remove(tenant)
        return .tenantDeleted(
            groups: topics.flatMap { $0.partitions.map(\.group) } + keyspaces.map(\.group)
        )
    }

    private mutating func setAdmins(_ admins: [String], of tenant: TenantRecord) throws(Rejection) {
        if let name = admins.first(where: { !UserRecord.isSound($0) }) {
            throw Rejection(refusal: .userNameMalformed(name))
        }
        var tenant = tenant
        tenant.admins = []
        for admin in admins { tenant.admins.put(admin, by: \.self) }
        guard tenant.admins.count <= Limits.adminsOfTenantMax else {
            throw Rejection(.limitExceeded("admins of a tenant", limit: Limits.adminsOfTenantMax))
        }
        guard !tenant.isDefault || !image.tenancy.requiresAuthentication || !admins.isEmpty else {
            throw Rejection(.noAdmin)
        }
        image.tenancy.put(tenant)
    }

    /// Pins the tenant's topics and keyspaces to the regions; the reconciler then moves them.
    private mutating func setRegions(
        _ wanted: [String],
        of former: TenantRecord
    ) throws(Rejection) {
        var regions: [String] = []
        for region in wanted { regions.put(region, by: \.self) }
        guard regions != former.regions else { return }
        guard !former.isDefault else { throw Rejection(.defaultTenant) }
        if let problem = image.problem(with: PlacementPolicy(regions: regions), for: .keyspace) {
            throw Rejection(refusal: .placement(problem))
        }
        var tenant = former
        tenant.regions = regions
        image.tenancy.put(tenant)
        // A pin that the user narrowed keeps those of its regions that are still allowed.
        let narrow = { (pin: [String]) in
            pin == former.regions ? [] : pin.filter { regions.isEmpty || regions.contains($0) }
        }
        var deltas: [MetadataDelta] = []
        for topic in image.topics(of: tenant, includingDeleted: true) {
            let (name, pin) = (PlacementPolicy.regionsSetting, narrow(topic.policy.regions))
            let setting = TopicSetting(name: name, value: pin.joined(separator: ","))
            deltas.append(
                configureTopic(topic.name, pin.isEmpty ? [] : [setting], removing: [name])
            )
        }
        for keyspace in image.keyspaces(of: tenant, includingDeleted: true) {
            var policy = keyspace.policy
            policy.regions = narrow(policy.regions)
            deltas.append(setPolicy(policy, ofKeyspace: keyspace.name))
        }
        for case .refused(let refusal) in deltas { throw Rejection(refusal: refusal) }
    }

    private mutating func add(_ acls: [ACLBinding], to tenant: TenantRecord) throws(Rejection) {
        if let problem = acls.lazy.compactMap(\.storageProblem).first {
            throw Rejection(.invalidACL(problem))
        }
        var tenant = tenant
        for var acl in acls {
            acl.name = acl.name.compacted
            _ = tenant.put(acl)
        }
        guard tenant.acls.count <= Limits.aclsOfTenantMax else {
            throw Rejection(.limitExceeded("ACLs of a tenant", limit: Limits.aclsOfTenantMax))
        }
        image.tenancy.put(tenant)
        guard image.tenancy.tenants.reduce(0, { $0 + $1.acls.count }) <= Limits.aclsMax else {
            throw Rejection(.limitExceeded("ACLs", limit: Limits.aclsMax))
        }
    }

    private mutating func setQuotas(
        _ changed: Quotas,
        removing removed: [QuotaKind],
        of user: String?,
        in tenant: TenantRecord
    ) throws(Rejection) {
        var tenant = tenant
        var quotas = user.map { tenant.quotas(inSlotOf: $0)?.quotas ?? Quotas() } ?? tenant.quotas
        for kind in removed { quotas[kind] = nil }
        for kind in changed.kinds { quotas[kind] = changed[kind] }
        guard let user else {
            tenant.quotas = quotas
            return image.tenancy.put(tenant)
        }
        guard user == UserQuotas.everyUser || UserRecord.isSound(user) else {
            throw Rejection(refusal: .userNameMalformed(user))
        }
        if let kind = quotas.kinds.first(where: { !$0.appliesToUsers }) {
            throw Rejection(.quotaNotForUsers(kind))
        }
        tenant.userQuotas.put(UserQuotas(user: user, quotas: quotas), by: \.user)
        tenant.userQuotas.removeAll { $0.quotas.isEmpty }
        guard tenant.userQuotas.count <= Limits.userQuotasOfTenantMax else {
            throw Rejection(
                .limitExceeded("users with quotas", limit: Limits.userQuotasOfTenantMax)
            )
        }
        image.tenancy.put(tenant)
    }
}

// A tenant's rules for its topics and keyspaces.
extension MetadataImage {
    /// Whether a stored name is valid by `isValid`, after the prefix of an existing tenant if it has one.
    func isValid(storedName name: String, _ isValid: (String) -> Bool) -> Bool {
        tenancy.owner(of: name)?.localName(of: name).map(isValid) ?? false
    }

    /// Gives a policy without regions those of its tenant; fails if it names one that is not allowed.
    func confine(_ policy: inout PlacementPolicy, of name: String) -> TenancyError? {
        guard let allowed = tenancy.owner(of: name)?.regions, !allowed.isEmpty else { return nil }
        if policy.regions.isEmpty { policy.regions = allowed }
        return policy.regions.first { !allowed.contains($0) }.map {
            .regionNotAllowed($0, allowed: allowed)
        }
    }

    func confine(_ topic: inout TopicRecord) -> TenancyError? {
        var policy = topic.policy
        if let error = confine(&policy, of: topic.name) { return error }
        guard policy != topic.policy else { return nil }
        let pin = policy.regions.joined(separator: ",")
        topic.settings.put(
            TopicSetting(name: PlacementPolicy.regionsSetting, value: pin),
            by: \.name
        )
        return nil
    }

    /// The system topics are exempt, so that a quota on `default` cannot stop the audit log.
    func quotaError(addingPartitions count: Int, to topic: String) -> TenancyError? {
        guard let tenant = tenancy.owner(of: topic), let limit = tenant.quotas[.partitions],
            !SystemTopic.isReserved(topic), partitionCount(of: tenant) + count > limit
        else { return nil }
        return .quotaExceeded(.partitions, limit: limit)
    }

    func quotaError(addingKeyspace name: String) -> TenancyError? {
        guard let tenant = tenancy.owner(of: name), let limit = tenant.quotas[.keyspaces],
            name != KeyspaceName.ofDefault,
            KeyspaceName.countsTowardsQuota(TenantName.localName(of: name)),
            keyspaceTotals[tenant].quotaCount >= limit
        else { return nil }
        return .quotaExceeded(.keyspaces, limit: limit)
    }
}
