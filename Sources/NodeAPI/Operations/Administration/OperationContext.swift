public import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletHost
internal import MartletKeyspace
internal import MartletModel
public import MartletNodeRuntime

/// The metadata and the caller's rights at the moment when a request's operations are planned.
public final class OperationContext {
    public let image: MetadataImage
    public let authority: CallAuthority
    public let node: FrontContext

    /// Nil for a protocol without topic operations.
    let topics: (any TopicHost)?
    var partitions = PartitionAllowance()
    private(set) lazy var clusterSettings = ClusterSettings(image.clusterSettings)

    init(
        _ image: MetadataImage,
        _ authority: CallAuthority,
        _ node: FrontContext,
        topics: (any TopicHost)?
    ) {
        self.image = image
        self.authority = authority
        self.node = node
        self.topics = topics
    }

    /// Whether the default keyspace has authentication enabled, so that its root role counts.
    var isRootRoleEnabled: Bool { node.shard.keyspace(.defaultKeyspace)?.isGuarded == true }

    public func requireClusterAdmin() throws {
        guard authority.isClusterAdmin else { throw OperationError.permissionDenied }
    }

    /// Throws unless the caller's ACLs allow the operation.
    func require(_ operation: ACLOperation, _ resource: ACLResource) throws {
        guard authority.permissions?.permits(operation, resource) == true else {
            throw OperationError(denying: operation, resource)
        }
    }

    /// A tenant that the caller administers, which is its own if the name is empty.
    ///
    /// A tenant's admin gets the same error for every other tenant, whether it exists or not.
    public func tenant(_ name: String) throws -> TenantRecord {
        let own = authority.identity.tenant
        let tenant = name.isEmpty ? image.tenancy[own] : image.tenancy[name: name]
        guard authority.isClusterAdmin || authority.isTenantAdmin && tenant?.id == own else {
            throw OperationError.permissionDenied
        }
        if let tenant { return tenant }
        throw OperationError(
            tenancy: TenantName.isValid(name) ? .tenantNotFound(name) : .invalidName(name.clipped)
        )
    }

    /// The caller's tenant, for an operation that has checked its ACLs.
    func ownTenant() throws -> TenantRecord {
        guard let tenant = image.tenancy[authority.identity.tenant] else {
            throw OperationError.permissionDenied
        }
        return tenant
    }

    /// Removes the tenant's own prefix from a name.
    ///
    /// A cluster admin that writes another tenant's prefix has selected the wrong tenant. A tenant's admin
    /// gets no such error, which would reveal that the other tenant exists.
    public func local(_ name: String, in tenant: TenantRecord) throws -> String {
        guard let (prefix, local) = TenantName.split(name) else { return name }
        if prefix == tenant.name, !tenant.isDefault { return local }
        guard authority.isClusterAdmin, image.tenancy[name: prefix]?.isDefault == false else {
            return name
        }
        throw OperationError(
            .invalid,
            "'\(Redaction.user(name).clipped)' belongs to tenant \(prefix), not to \(tenant.name); "
                + "remove the prefix, or select that tenant (--tenant \(prefix))"
        )
    }

    /// Validates a user's name, and returns it without the tenant's prefix.
    public func user(_ name: String, of tenant: TenantRecord) throws -> String {
        let user = try local(name, in: tenant)
        if let error = passwordError(inUser: user, of: tenant) { throw error }
        guard UserRecord.isSound(user) else {
            throw OperationError(.userNameMalformed(user.clipped))
        }
        return user
    }

    /// Rejects a change of the default tenant by which the caller would stop being a cluster admin.
    func preventLockout(by changed: TenantRecord) throws {
        guard changed.isDefault, image.tenancy.requiresAuthentication, !authority.hasRootRole else {
            return
        }
        let after = Tenancy(defaultTenant: changed, requiresAuthentication: true)
        guard after.isClusterAdmin(authority.identity, from: authority.host) else {
            throw OperationError.lockout
        }
    }

    /// Throws what the controller would report if the record were applied next.
    func preview(_ record: ClusterRecord) throws {
        guard case .refused(let refusal) = image.preview(record),
            TrashRoom(image, of: authority.identity.tenant).items(toPurgeFor: record).isEmpty
        else { return }
        throw OperationError(refusal)
    }
}

extension Tenancy {
    /// The rules that would apply to the default tenant after a change.
    init(defaultTenant: TenantRecord, requiresAuthentication: Bool) {
        self.init(
            requiresAuthentication: requiresAuthentication,
            tenants: [defaultTenant],
            lastID: .default,
            version: 0
        )
    }
}
