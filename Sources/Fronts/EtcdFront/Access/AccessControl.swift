internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// One shard's copy of the tenants and cluster users, with a cache of what they allow each caller.
final class AccessControl {
    /// What a caller may do according to the current metadata.
    struct Grant {
        /// Why the caller may do nothing at all.
        var failure: GRPCStatus?

        /// The ACLs' rights in the keyspace; empty unless the caller is a cluster identity.
        var rights: KeyspaceRights = []

        /// What deny rules withhold; they also bind anonymous callers and the keyspace's own users.
        var denied: KeyspaceRights = []

        /// Nil unless ACLs add rights on some of the keys.
        var keys: KeyScope?
        var isTenantAdmin = false
        var login = LoginStatus.deferred
    }

    private struct Key: Hashable {
        var group: GroupID
        var caller: Caller
        var proof: LoginProof?
    }

    private let shard: Shard
    private let pipeline: RequestPipeline
    private var metadataVersion: UInt64?
    private var currentTenancy = Tenancy()
    private var currentUsers = UserTable()
    private var trash = Trash()
    private var anyTenantDenies = false
    private var accessVersion: UInt64 = 0
    private var grants: [Key: Grant] = [:]

    /// The latest result, if `group` is not nil; unwrapping an optional tuple would copy the caller.
    private var last = (group: GroupID?.none, caller: Caller(), grant: Grant())

    init(_ shard: Shard, _ pipeline: RequestPipeline) {
        self.shard = shard
        self.pipeline = pipeline
    }

    /// Whether the cluster requires authentication.
    var isRequired: Bool {
        refresh()
        return currentTenancy.requiresAuthentication
    }

    /// Whether the cluster's rules decide for this caller, rather than only a keyspace's own users.
    func governs(_ identity: Identity?) -> Bool { isRequired || identity?.has(.fullAccess) == true }

    var hasDenyRules: Bool {
        refresh()
        return anyTenantDenies
    }

    var tenancy: Tenancy {
        refresh()
        return currentTenancy
    }

    var users: UserTable {
        refresh()
        return currentUsers
    }

    /// Increases with every change of the tenants or the users.
    var generation: UInt64 {
        refresh()
        return accessVersion
    }

    /// The same as asking `tenancy`, without copying it.
    func holder(of tenant: TenantID) -> BudgetHolder {
        refresh()
        return currentTenancy.holder(of: tenant)
    }

    /// Evaluates a caller in a keyspace; it does not allocate if neither is new.
    func grant(of caller: Caller, in group: GroupID) -> Grant {
        refresh()
        if last.group == group, last.caller.identity.proof === caller.identity.proof,
            last.caller == caller
        {
            return last.grant
        }
        let key = Key(group: group, caller: caller, proof: caller.identity.proof)
        guard let grant = grants[key] ?? evaluate(key) else {
            return Grant(failure: ErrorMapping.keyspaceGone)
        }
        last = (group, caller, grant)
        return grant
    }

    /// Nil if this shard does not know the keyspace, which may change without a new generation.
    private func evaluate(_ key: Key) -> Grant? {
        let caller = key.caller
        let login = login(of: caller)
        var grant = Grant(failure: login.error.map { status(of: $0, for: caller) }, login: login)
        let tenant = currentTenancy[caller.identity.tenant]
        let hasRights = grant.failure == nil && caller.isClusterIdentity
        if hasRights || anyTenantDenies {
            let stored =
                key.group == .defaultKeyspace
                ? KeyspaceName.ofDefault : shard.metadata?.keyspace(of: key.group)?.name
            guard let stored else { return nil }
            let permissions = Permissions(
                of: caller.identity,
                from: caller.host,
                in: currentTenancy
            )
            grant.isTenantAdmin = hasRights && permissions.isTenantAdmin
            if let name = tenant?.localName(of: stored) {
                let resource = ACLResource.keyspace(name)
                grant.rights = KeyspaceRights(where: {
                    hasRights && permissions.allows($0, resource)
                })
                grant.denied = KeyspaceRights(where: { permissions.denies($0, resource) })
                if hasRights { grant.keys = KeyScope(permissions, in: name, whole: grant.rights) }
            }
        }
        if grants.count >= Limits.cachedCallersMax { grants = [:] }
        grants[key] = grant
        return grant
    }

    private func login(of caller: Caller) -> LoginStatus {
        var login = pipeline.status(of: caller.identity, .never)
        login.expiresAt = if case .bearer(let expiry) = caller.credential { expiry } else { .max }
        return login
    }

    private func status(of error: LoginError, for caller: Caller) -> GRPCStatus {
        guard currentTenancy[caller.identity.tenant] != nil else {
            return ErrorMapping.rejection(of: caller)
        }
        return error == .suspended ? ErrorMapping.tenantSuspended : ErrorMapping.invalidToken
    }

    private func refresh() {
        guard shard.metadataVersion != metadataVersion, let image = shard.metadata else { return }
        metadataVersion = shard.metadataVersion
        // ACLs go by name, and the trash renames keyspaces.
        if image.trash != trash { (trash, grants, last.group) = (image.trash, [:], nil) }
        guard pipeline.accessVersion != accessVersion else { return }
        (currentTenancy, currentUsers) = (image.tenancy, image.users)
        anyTenantDenies = currentTenancy.tenants.contains { $0.acls.contains { !$0.isAllowed } }
        accessVersion = pipeline.accessVersion
        (grants, last.group) = ([:], nil)
    }
}

extension KeyspaceRights {
    fileprivate init(where isIncluded: (ACLOperation) -> Bool) {
        self = []
        if isIncluded(.describe) { insert(.describe) }
        if isIncluded(.read) { insert(.read) }
        if isIncluded(.write) { insert(.write) }
        if isIncluded(.alter) { insert(.alter) }
    }
}
