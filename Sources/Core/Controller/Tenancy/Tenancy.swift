public import MartletModel

/// The cluster's tenants, and whether it requires authentication.
public struct Tenancy: Sendable, Equatable {
    private struct Alias: KeyedRecord {
        var key: String
        var id: TenantID
    }

    /// Whether every listener rejects anonymous callers, and whatever no ACL allows is denied.
    ///
    /// It is true whenever a tenant other than `default` exists.
    public internal(set) var requiresAuthentication = false

    /// Sorted by ID, so `default` is the first.
    public private(set) var tenants: SortedRecords<TenantRecord> = []
    private var byName: SortedRecords<Alias> = []

    /// The tenants in the trash, which no other lookup finds.
    public var deleted: SortedRecords<DeletedTenant> = []

    /// The highest ID that a tenant has had.
    public internal(set) var lastID = TenantID.default

    /// Increases with every change, and is zero before the first; fronts cache their decisions by it.
    public internal(set) var version: UInt64 = 0

    public init() { put(TenantRecord(id: .default, name: TenantName.ofDefault)) }

    /// Restores the state from a snapshot.
    public init(
        requiresAuthentication: Bool,
        tenants: [TenantRecord],
        lastID: TenantID,
        version: UInt64
    ) {
        self.init()
        self.requiresAuthentication = requiresAuthentication
        self.lastID = lastID
        self.version = version
        for tenant in tenants { put(tenant) }
    }

    public subscript(id: TenantID) -> TenantRecord? { tenants[key: id] }

    public subscript(name name: String) -> TenantRecord? {
        byName[key: name].flatMap { self[$0.id] }
    }

    public var defaultTenant: TenantRecord { tenants[0] }

    public var hasHadTenants: Bool { lastID != .default }

    /// The tenant of a stored topic or keyspace name; nil if the name has the prefix of no tenant.
    public func owner(of stored: String) -> TenantRecord? {
        guard let name = TenantName.split(stored)?.tenant else { return defaultTenant }
        return name == TenantName.ofDefault ? nil : self[name: name]
    }

    /// Evaluates one access; a caller that makes many keeps its ``Permissions`` instead.
    public func allows(
        _ identity: Identity,
        from host: String,
        _ operation: ACLOperation,
        _ resource: ACLResource
    ) -> Bool {
        Permissions(of: identity, from: host, in: self).allows(operation, resource)
    }

    public func isClusterAdmin(_ identity: Identity, from host: String) -> Bool {
        Permissions(of: identity, from: host, in: self).isClusterAdmin
    }

    mutating func put(_ tenant: TenantRecord) {
        tenants.put(tenant)
        byName.put(Alias(key: tenant.name, id: tenant.id))
    }

    mutating func remove(_ tenant: TenantRecord) {
        tenants.remove(tenant.id)
        byName.remove(tenant.name)
    }
}

/// Topics of the default tenant that only the cluster writes.
public enum SystemTopic {
    public static let audit = "__martlet_audit"
    public static let usage = "__martlet_usage"

    public static func isReserved(_ name: String) -> Bool { name == audit || name == usage }

    public static func isReserved(bytes name: ByteSlice) -> Bool {
        name.count == audit.utf8.count && name[0] == UInt8(ascii: "_") && isReserved(name.text)
    }
}

extension Limits {
    /// Tenants besides `default`, including those in the trash; each has at least one keyspace.
    public static let tenantsMax = 10_000

    /// ACLs of one tenant, and of the cluster; every control snapshot contains all of them.
    public static let aclsOfTenantMax = 10_000
    public static let aclsMax = 100_000

    /// ACLs or filters in one change.
    public static let aclsPerChangeMax = 1_000

    /// Bytes of an ACL's resource name, principal or host.
    public static let aclFieldBytesMax = 512

    public static let adminsOfTenantMax = 100

    /// Users of one tenant with quotas of their own.
    public static let userQuotasOfTenantMax = 1_000
}

/// The tenancy limits for other modules, where the type `Controller` hides the module's name.
public typealias ControllerLimits = Limits

extension MetadataImage {
    /// Sorted by name.
    public func topics(of tenant: TenantRecord, includingDeleted: Bool = false) -> [TopicRecord] {
        topics.records(of: tenant).filter { includingDeleted || !$0.isDeleted }
    }

    /// Sorted by name.
    public func keyspaces(
        of tenant: TenantRecord,
        includingDeleted: Bool = false
    ) -> [KeyspaceRecord] {
        keyspaces.records(of: tenant).filter { includingDeleted || !$0.isDeleted }
    }

    /// The tenant's users with a password, under their stored names.
    public func users(of tenant: TenantRecord) -> [UserRecord] {
        users.users.filter { identity(ofLogin: $0.name)?.tenant == tenant.id }
    }

    public func partitionCount(of tenant: TenantRecord) -> Int {
        topicTotals[tenant].quotaCount
    }
}

extension SortedRecords where Element.Key == String {
    /// A named tenant's records are consecutive, and found by binary search.
    fileprivate func records(of tenant: TenantRecord) -> [Element] {
        guard !tenant.isDefault else { return filter { TenantName.split($0.key) == nil } }
        let prefix = tenant.qualify("")
        var (lower, upper) = (0, count)
        while lower < upper {
            let middle = (lower + upper) / 2
            if self[middle].key < prefix { lower = middle + 1 } else { upper = middle }
        }
        return Array(self[lower...].prefix { $0.key.utf8.starts(with: prefix.utf8) })
    }
}
