public import MartletController
internal import MartletModel

/// What the caller of a management call may administer.
public struct CallAuthority: Sendable {
    /// The cluster identity, or a user of the default keyspace; anonymous in a cluster that is open.
    public let identity: Identity

    /// The client's IP address.
    public let host: String

    /// Whether the caller may manage nodes and all tenants.
    public let isClusterAdmin: Bool

    /// Whether the caller may manage its own tenant's users and ACLs; true for a cluster admin.
    public let isTenantAdmin: Bool

    /// Whether the caller has the role root in the default keyspace, and that has authentication enabled.
    public let hasRootRole: Bool

    /// The caller's ACLs; nil for a keyspace's own user that is no admin.
    public let permissions: Permissions?

    /// Whether the caller is an admin only because the cluster has neither kind of authentication.
    private var isOpen = false

    /// Whether only a deny rule keeps the caller from being an admin; it may still list and remove ACLs.
    public var isDeniedAdmin: Bool { isOpen && !isClusterAdmin }

    public init(
        identity: Identity,
        host: String,
        isClusterAdmin: Bool,
        isTenantAdmin: Bool,
        hasRootRole: Bool,
        permissions: Permissions?
    ) {
        self.identity = identity
        self.host = host
        self.isClusterAdmin = isClusterAdmin
        self.isTenantAdmin = isTenantAdmin
        self.hasRootRole = hasRootRole
        self.permissions = permissions
    }

    /// The authority of a caller to which only the ACLs apply.
    public init(_ permissions: Permissions, host: String) {
        self.init(
            identity: permissions.identity,
            host: host,
            isClusterAdmin: permissions.isClusterAdmin,
            isTenantAdmin: permissions.isTenantAdmin,
            hasRootRole: false,
            permissions: permissions
        )
    }

    /// Everyone is an admin of a cluster that has neither kind of authentication, unless a rule denies it.
    public init(inOpenCluster tenancy: Tenancy, of identity: Identity, from host: String) {
        let permissions = Permissions(of: identity, from: host, in: tenancy)
        let isAdmin = !permissions.denies(.alter, .cluster)
        self.init(
            identity: identity,
            host: host,
            isClusterAdmin: isAdmin,
            isTenantAdmin: isAdmin,
            hasRootRole: false,
            permissions: permissions
        )
        isOpen = true
    }

    /// Whether the caller may do this in its own tenant; a cluster admin needs no allow rule.
    public func allows(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        if isClusterAdmin, !isOpen, resource.type == .cluster { return true }
        guard let permissions else { return isClusterAdmin }
        // Kafka's port has no admin either until the cluster is secured.
        if isOpen, resource.type == .topic { return permissions.grants(operation, resource) }
        // Managing a durable prefix's partitions reveals none of the keys that a rule may deny.
        if isTenantAdmin, resource.type == .keyspace,
            [.create, .alter, .delete].contains(operation),
            DurablePartition(keyspaceName: resource.name.text) != nil
        {
            return true
        }
        return isClusterAdmin
            ? !permissions.denies(operation, resource) : permissions.grants(operation, resource)
    }

    /// The stored name of a user or keyspace that the caller names, which may have its tenant's prefix.
    ///
    /// A cluster admin's names are taken as they are, unless their tenant is in the trash. For others,
    /// the result is nil if the name has any other prefix, whether or not such a tenant exists.
    public func storedName(of name: String, in tenancy: Tenancy) -> String? {
        guard !isClusterAdmin else { return tenancy.deletedOwner(of: name) == nil ? name : nil }
        guard let tenant = tenancy[identity.tenant] else { return nil }
        return tenant.localName(of: name).map(tenant.qualify)
            ?? (TenantName.split(name) == nil ? tenant.qualify(name) : nil)
    }

    /// The name by which the caller knows a stored user or keyspace; nil if it is another tenant's.
    public func visibleName(of stored: String, in tenancy: Tenancy) -> String? {
        guard isClusterAdmin else { return tenancy[identity.tenant]?.localName(of: stored) }
        return tenancy.deletedOwner(of: stored) == nil ? stored : nil
    }
}

extension Permissions {
    /// Like `allows`, but Create on the cluster stands for Create on every name that no rule denies.
    func grants(_ operation: ACLOperation, _ resource: ACLResource) -> Bool {
        !denies(operation, resource)
            && (allows(operation, resource) || operation == .create && allows(.create, .cluster))
    }
}
