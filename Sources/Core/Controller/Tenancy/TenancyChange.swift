/// A change of the tenants or of the authentication requirement.
public enum TenancyChange: Sendable, Equatable {
    /// Sets the requirement, and adds `admins` to those of `default`.
    case authenticationSet(isRequired: Bool, admins: [String])

    /// Creates a tenant and its keyspace `default`.
    case tenantCreated(String, admins: [String], regions: [String], quotas: Quotas)

    /// Replaces the lists that are not nil; new regions also apply to existing topics and keyspaces.
    case tenantUpdated(String, admins: [String]?, regions: [String]?)

    case tenantSuspended(String, Bool)

    /// Permanently deletes a tenant with its topics, keyspaces, users and group settings.
    case tenantDeleted(String)

    /// Adds all the ACLs or none; those that exist are ignored.
    case aclsCreated(TenantID, [ACLBinding])

    case aclsDeleted(TenantID, [ACLFilter])

    /// Resets the `removed` limits and then sets the given ones, of the tenant if `user` is nil.
    ///
    /// The user may be `UserQuotas.everyUser`.
    case quotasSet(TenantID, user: String?, Quotas, removed: [QuotaKind])

    case clientQuotasSet(TenantID, ClientQuotas, removed: [QuotaKind])

    case accessChanged(TenantID, TenantAccessChange)

    /// ACLs with an address range that an earlier release logged and rejected; a replay rejects them too.
    case rangesUnsupported(TenantID, [ACLBinding])

    /// Whether the change is logged as the second of the two tenancy commands.
    public var needsIsolation: Bool {
        if case .aclsCreated(_, let acls) = self { return acls.contains(where: \.hasRange) }
        if case .accessChanged = self { return true }
        if case .clientQuotasSet = self { return true }
        return false
    }
}

/// Why a change was rejected because of a tenant's rules.
public enum TenancyError: Sendable, Equatable, CustomStringConvertible {
    case invalidName(String)
    case tenantExists(String)
    case tenantNotFound(String)

    /// A deleted tenant keeps its name until it is purged.
    case tenantInTrash(String)

    /// The default tenant cannot be suspended, deleted or restricted to regions.
    case defaultTenant
    case authenticationNotRequired
    case tenantsExist
    case noAdmin

    /// A stored user's name begins with the new tenant's prefix.
    case userHasPrefix(user: String)

    /// A tenant's keyspace `default` can only be deleted with the tenant.
    case defaultKeyspaceStays
    case invalidACL(String)

    /// Two names are canonically equivalent, and one table cannot hold both.
    case lookalike(String, of: String)
    case quotaNotForUsers(QuotaKind)
    case quotaExceeded(QuotaKind, limit: UInt64)
    case regionNotAllowed(String, allowed: [String])
    case limitExceeded(String, limit: Int)

    /// The cause and the fix, for clients.
    public var description: String {
        switch self {
        case .invalidName(let name): "invalid tenant name '\(name)': use \(TenantName.rule)"
        case .tenantExists(let name): "tenant '\(name)' already exists"
        case .tenantNotFound(let name): "tenant '\(name)' does not exist: see 'martlet tenant list'"
        case .tenantInTrash(let name):
            "tenant '\(name)' is in the trash: bring it back with 'martlet trash restore \(name)', "
                + "or free its name with 'martlet trash purge \(name)'"
        case .defaultTenant:
            "the default tenant cannot be suspended, deleted or restricted to regions"
        case .authenticationNotRequired:
            "tenants need required authentication: run 'martlet cluster secure --admin NAME' first"
        case .tenantsExist: "authentication stays required while tenants exist: delete them first"
        case .noAdmin:
            "the default tenant needs an admin while authentication is required: name another first"
        case .userHasPrefix(let user):
            "the existing user '\(user)' would become a user of this tenant: delete that user or "
                + "choose another name"
        case .defaultKeyspaceStays: "a tenant's default keyspace is deleted only with the tenant"
        case .invalidACL(let problem): "invalid ACL: \(problem)"
        case .lookalike(let name, let other):
            "'\(ExactName(name).escaped)' differs from '\(ExactName(other).escaped)' only in its "
                + "Unicode form: use that spelling, or remove its entry first"
        case .quotaNotForUsers(let kind): "the \(kind.name) quota applies to tenants, not to users"
        case .quotaExceeded(let kind, let limit):
            "the tenant's quota of \(limit) \(kind.name) would be exceeded: delete some, or ask "
                + "for a higher quota"
        case .regionNotAllowed(let region, let allowed):
            "the tenant may not use region '\(region)': choose from \(allowed.joined(separator: ", "))"
        case .limitExceeded(let subject, let limit): "the limit of \(limit) \(subject) is exceeded"
        }
    }
}
