internal import MartletBytes
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel

/// The caller of a Tenants method, and its rights.
struct TenantsCaller {
    var authority: CallAuthority

    /// Who the caller is once authentication is required; anonymous unless it has proven an identity.
    var clusterIdentity: Identity

    /// Whether the default keyspace has authentication enabled, so that its root role counts.
    var isRootRoleEnabled: Bool
}

/// A change to propose, with its descriptions for the audit log and its response.
struct TenancyProposal {
    let change: TenancyChange
    let subject: String
    let details: [String]

    /// Builds the response from the metadata after the change.
    let response: (MetadataImage, MetadataDelta) -> any WireMessage

    var description: String {
        details.isEmpty ? subject : "\(subject): \(details.joined(separator: "; "))"
    }
}

/// Authorizes and validates the requests of the Tenants service, and decides what to do for each.
///
/// Authorization comes first, so that a tenant's admin gets the same error for every other tenant,
/// whether it exists or not. Every list is bounded here, because the control log's decoder has limits.
struct TenantsPlanner {
    enum Step {
        case reply(any WireMessage)
        case propose(TenancyProposal)

        /// Check the password, and plan again with that user as `TenantsCaller.clusterIdentity`.
        case verify(user: String, password: ByteSlice)
    }

    private static let tenantAdminMethods: [EtcdMethod] = [
        .listTenants, .describeTenant, .addACLs, .listACLs, .removeACLs, .setQuotas,
    ]

    let image: MetadataImage
    let caller: TenantsCaller

    /// Whether the node accepts OIDC tokens.
    let acceptsTokens: Bool

    private var authority: CallAuthority { caller.authority }

    func plan(_ method: EtcdMethod, _ message: ByteSlice) throws(GRPCStatus) -> Step {
        func request<Request: WireMessage>() throws(GRPCStatus) -> Request {
            do throws(DecodeError) {
                return try Request(decoding: message)
            } catch {
                throw .undecodable(error)
            }
        }
        guard
            Self.tenantAdminMethods.contains(method)
                ? authority.isTenantAdmin : authority.isClusterAdmin
        else {
            throw ErrorMapping.permissionDenied
        }
        switch method {
        case .describeSecurity: return .reply(security(of: image.tenancy))
        case .setSecurity: return try setSecurity(request())
        case .createTenant: return try create(request())
        case .listTenants:
            let visible = authority.isClusterAdmin ? Array(image.tenancy.tenants) : [try tenant("")]
            return .reply(ListTenantsResponse(tenants: TenantSummary.list(visible, in: image)))
        case .describeTenant:
            let described = try tenant((request() as DescribeTenantRequest).name)
            return .reply(TenantResponse(tenant: TenantSummary(described, in: image)))
        case .updateTenant: return try update(request())
        case .suspendTenant: return try suspend(request())
        case .deleteTenant: return try delete(request())
        case .addACLs: return try add(request())
        case .listACLs:
            let owner = try tenant((request() as ListACLsRequest).tenant)
            return .reply(ACLsResponse(tenant: owner.name, acls: owner.acls.map { TenantACL($0) }))
        case .removeACLs: return try remove(request())
        case .setQuotas: return try setQuotas(request())
        default: preconditionFailure("\(method) is not a Tenants method")
        }
    }

    private func setSecurity(_ request: SetSecurityRequest) throws(GRPCStatus) -> Step {
        let isRequired = request.requiresAuthentication
        var changed = image.tenancy.defaultTenant
        let admins = try admins(request.admins, of: changed)
        changed.admins = Set((changed.admins + admins).map(ExactName.init)).sorted().map(\.text)
        guard isRequired || image.tenancy.tenants.count == 1 else {
            throw ErrorMapping.status(of: TenancyError.tenantsExist)
        }
        let tenancy = Tenancy(defaultTenant: changed, requiresAuthentication: isRequired)
        if isRequired, !isClusterAdmin(under: tenancy) {
            let user = request.user
            guard !user.isEmpty, tenancy.isClusterAdmin(Identity(user: user), from: authority.host)
            else { throw ErrorMapping.lockout(unlessLoggedInAs: changed.admins.first ?? "ADMIN") }
            guard image.users[user] != nil else { throw ErrorMapping.adminHasNoPassword(user) }
            return .verify(user: user, password: ByteSlice(request.password))
        }
        if request.isDryRun { return .reply(security(of: tenancy)) }
        let setting = "authentication \(isRequired ? "required" : "optional")"
        return .propose(
            TenancyProposal(
                change: .authenticationSet(isRequired: isRequired, admins: admins),
                subject: "cluster",
                details: [setting] + admins.map { "admin \($0)" }
            ) { image, _ in security(of: image.tenancy) }
        )
    }

    private func security(of tenancy: Tenancy) -> DescribeSecurityResponse {
        let tenant = tenancy.defaultTenant
        return DescribeSecurityResponse(
            requiresAuthentication: tenancy.requiresAuthentication,
            admins: tenant.admins,
            usersWithoutAcls: tenant.usersWithoutAccess(among: image.users(of: tenant).map(\.name)),
            hasRootRole: caller.isRootRoleEnabled
        )
    }

    private func create(_ request: CreateTenantRequest) throws(GRPCStatus) -> Step {
        guard TenantName.isValid(request.name) else {
            throw ErrorMapping.invalid(tenant: request.name)
        }
        // Only the name matters for resolving its admins' names.
        let tenant = TenantRecord(id: TenantID(.max), name: request.name)
        let admins = try admins(request.admins, of: tenant)
        let regions = try KeyspacePolicy(regions: request.regions).validated().regions
        let quotas = try Quotas(validating: request.quotas)
        return propose(
            .tenantCreated(tenant.name, admins: admins, regions: regions, quotas: quotas),
            of: tenant,
            describe(admins: admins, regions: regions) + quotas.limits.map(\.text)
        )
    }

    private func update(_ request: UpdateTenantRequest) throws(GRPCStatus) -> Step {
        var tenant = try tenant(request.name)
        let admins = request.setAdmins ? try admins(request.admins, of: tenant) : nil
        let regions =
            request.setRegions
            ? try KeyspacePolicy(regions: request.regions).validated().regions : nil
        tenant.admins = admins ?? tenant.admins
        try preventLockout(by: tenant)
        return propose(
            .tenantUpdated(tenant.name, admins: admins, regions: regions),
            of: tenant,
            describe(admins: admins, regions: regions)
        )
    }

    private func suspend(_ request: SuspendTenantRequest) throws(GRPCStatus) -> Step {
        let tenant = try tenant(request.name)
        let state = request.isSuspended ? "suspended" : "resumed"
        return propose(.tenantSuspended(tenant.name, request.isSuspended), of: tenant, [state])
    }

    private func delete(_ request: DeleteTenantRequest) throws(GRPCStatus) -> Step {
        let tenant = try tenant(request.name)
        return propose(.tenantDeleted(tenant.name), of: tenant, [])
    }

    private func add(_ request: AddACLsRequest) throws(GRPCStatus) -> Step {
        var tenant = try tenant(request.tenant)
        guard request.acls.count <= ControllerLimits.aclsPerChangeMax else {
            throw ErrorMapping.tooManyACLs
        }
        var known = Set(tenant.acls)
        var new: [ACLBinding] = []
        for acl in request.acls {
            let binding = try ACLBinding(parsing: localized(acl, in: tenant))
            guard binding.type.level <= max(image.level ?? .first, .tenancy) else {
                throw ErrorMapping.needs(binding.type.level)
            }
            guard known.insert(binding).inserted else { continue }
            if let problem = binding.problem(in: tenant, of: image, acceptsTokens: acceptsTokens) {
                throw ErrorMapping.status(of: TenancyError.invalidACL(problem))
            }
            new.append(binding)
        }
        let response = ACLsResponse(tenant: tenant.name, acls: new.map { TenantACL($0) })
        guard !new.isEmpty else { return .reply(response) }
        tenant.acls += new
        try preventLockout(by: tenant)
        return .propose(
            TenancyProposal(
                change: .aclsCreated(tenant.id, new),
                subject: "tenant \(tenant.name)",
                details: response.acls.map(\.text)
            ) { _, _ in response }
        )
    }

    /// Compares ACLs as `ListACLs` shows them, so that whatever it lists can be removed.
    private func remove(_ request: RemoveACLsRequest) throws(GRPCStatus) -> Step {
        var tenant = try tenant(request.tenant)
        let wanted = Set(request.acls.map(\.key))
        let found = tenant.acls.filter { wanted.contains(TenantACL($0).key) }
        guard found.count <= ControllerLimits.aclsPerChangeMax else {
            throw ErrorMapping.tooManyACLs
        }
        let name = tenant.name
        guard !found.isEmpty else { return .reply(ACLsResponse(tenant: name)) }
        tenant.acls.removeAll(where: Set(found).contains)
        try preventLockout(by: tenant)
        return .propose(
            TenancyProposal(
                change: .aclsDeleted(tenant.id, found.map { ACLFilter(exactly: $0) }),
                subject: "tenant \(name)",
                details: found.map { TenantACL($0).text }
            ) { _, delta in
                guard case .aclsDeleted(let deleted) = delta else {
                    return ACLsResponse(tenant: name)
                }
                return ACLsResponse(tenant: name, acls: deleted.joined().map { TenantACL($0) })
            }
        )
    }

    private func setQuotas(_ request: SetQuotasRequest) throws(GRPCStatus) -> Step {
        let tenant = try tenant(request.tenant)
        guard authority.isClusterAdmin || !request.user.isEmpty else {
            throw ErrorMapping.permissionDenied
        }
        let name = request.user.isEmpty ? nil : try user(request.user, of: tenant)
        let quotas = try Quotas(validating: request.limits)
        let named = try request.removed.map { (name) throws(GRPCStatus) in
            try QuotaKind(named: name)
        }
        let removed = QuotaKind.allCases.filter(named.contains)
        let stored = name.map { UserQuotaLimits.storedName(of: $0, in: tenant) }
        return propose(
            .quotasSet(tenant.id, user: stored, quotas, removed: removed),
            of: tenant,
            (name.map { ["user \($0)"] } ?? []) + quotas.limits.map(\.text)
                + removed.map { "\($0.name) removed" }
        )
    }
}

// Names, and the steps that several methods share.
extension TenantsPlanner {
    /// The tenant that a request names, which is the caller's own if the name is empty.
    private func tenant(_ name: String) throws(GRPCStatus) -> TenantRecord {
        let tenant =
            name.isEmpty ? image.tenancy[authority.identity.tenant] : image.tenancy[name: name]
        guard authority.isClusterAdmin || tenant?.id == authority.identity.tenant else {
            throw ErrorMapping.permissionDenied
        }
        if let tenant { return tenant }
        guard TenantName.isValid(name) else { throw ErrorMapping.invalid(tenant: name) }
        throw ErrorMapping.status(of: TenancyError.tenantNotFound(name))
    }

    /// Removes the tenant's own prefix from a name.
    ///
    /// A cluster admin that writes another tenant's prefix has selected the wrong tenant. A tenant's admin
    /// gets no such error, which would reveal that the other tenant exists.
    private func local(_ name: String, in tenant: TenantRecord) throws(GRPCStatus) -> String {
        guard let (prefix, local) = TenantName.split(name) else { return name }
        if prefix == tenant.name, !tenant.isDefault { return local }
        guard authority.isClusterAdmin, image.tenancy[name: prefix]?.isDefault == false else {
            return name
        }
        throw ErrorMapping.wrongTenant(of: name, owner: prefix, selected: tenant.name)
    }

    private func user(_ name: String, of tenant: TenantRecord) throws(GRPCStatus) -> String {
        let user = try local(name, in: tenant)
        guard UserRecord.isSound(user) else {
            throw ErrorMapping.status(of: .userNameMalformed(ErrorMapping.clipped(user)))
        }
        return user
    }

    private func admins(_ names: [String], of tenant: TenantRecord) throws(GRPCStatus) -> [String] {
        let limit = ControllerLimits.adminsOfTenantMax
        guard names.count <= limit else {
            throw ErrorMapping.status(
                of: TenancyError.limitExceeded("admins of a tenant", limit: limit)
            )
        }
        guard !names.contains("*") else { throw ErrorMapping.wildcardAdmin }
        return try names.map { (name) throws(GRPCStatus) in try user(name, of: tenant) }
    }

    private func localized(
        _ acl: TenantACL,
        in tenant: TenantRecord
    ) throws(GRPCStatus) -> TenantACL {
        var acl = acl
        acl.user = try local(acl.userName, in: tenant)
        // Group and transactional IDs may contain a slash of their own.
        if [ACLResourceType.topic.name, ACLResourceType.keyspace.name].contains(acl.resourceType) {
            acl.resourceName = try local(acl.resourceName, in: tenant)
        }
        return acl
    }

    private func isClusterAdmin(under tenancy: Tenancy) -> Bool {
        authority.hasRootRole
            || tenancy.isClusterAdmin(caller.clusterIdentity, from: authority.host)
    }

    /// Rejects a change of the default tenant by which the caller would stop being a cluster admin.
    private func preventLockout(by changed: TenantRecord) throws(GRPCStatus) {
        guard changed.isDefault, image.tenancy.requiresAuthentication else { return }
        let after = Tenancy(defaultTenant: changed, requiresAuthentication: true)
        if !isClusterAdmin(under: after) { throw ErrorMapping.lockout }
    }

    private func describe(admins: [String]?, regions: [String]?) -> [String] {
        (admins.map { $0.isEmpty ? ["no admins"] : $0.map { "admin \($0)" } } ?? [])
            + (regions.map { $0.isEmpty ? ["all regions"] : $0.map { "region \($0)" } } ?? [])
    }

    /// The response shows the tenant after the change, or as it is now if it has been deleted by then.
    private func propose(
        _ change: TenancyChange,
        of tenant: TenantRecord,
        _ details: [String]
    ) -> Step {
        .propose(
            TenancyProposal(change: change, subject: "tenant \(tenant.name)", details: details) {
                after,
                _ in
                let summary = after.tenancy[name: tenant.name].map { TenantSummary($0, in: after) }
                return TenantResponse(tenant: summary ?? TenantSummary(tenant, in: image))
            }
        )
    }
}

extension Tenancy {
    /// The rules that would apply to the default tenant after a change.
    fileprivate init(defaultTenant: TenantRecord, requiresAuthentication: Bool) {
        self.init(
            requiresAuthentication: requiresAuthentication,
            tenants: [defaultTenant],
            lastID: .default,
            version: 0
        )
    }
}
