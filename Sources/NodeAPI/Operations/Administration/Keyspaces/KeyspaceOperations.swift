public import MartletController
internal import MartletGroups
public import MartletModel
internal import MartletNodeRuntime

/// Creates an empty keyspace, which may be a system keyspace.
public struct CreateKeyspace: AdminOperation {
    private let name: String
    private let policy: KeyspacePolicy?

    /// A nil policy leaves the placement to the cluster.
    public init(_ name: String, policy: KeyspacePolicy? = nil) {
        self.name = name
        self.policy = policy
    }

    public var action: String { policy == nil ? "CreateKeyspace" : "CreatePlacedKeyspace" }

    public func plan(in context: OperationContext) throws -> Plan<KeyspaceRecord> {
        let stored = try context.storedName(ofKeyspace: name, for: .create)
        let placed = try policy.map {
            ClusterRecord.placedKeyspaceCreated(stored, try $0.validated())
        }
        return Plan(placed ?? .keyspaceCreated(stored), "keyspace \(name)") { _, delta in
            if case .keyspace(let keyspace) = delta { return keyspace }
            // Only creating the default keyspace changes nothing.
            throw OperationError(
                .nameTaken(KeyspaceRecord(name: KeyspaceName.ofDefault, group: .defaultKeyspace))
            )
        }
    }
}

extension DropKeyspaceRequest: AdminOperation {
    public var action: String { "DropKeyspace" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        let stored = try context.storedName(ofKeyspace: name, for: .delete)
        if context.image.keyspace(named: stored)?.partition != nil {
            try context.requireWritingAllCacheKeys(in: stored)
        }
        // A restore drops only what it has staged.
        let isStaged = context.authority.identity.has(.restore)
        let record = isStaged ? nil : context.trashRecord(.keyspace, stored)
        let plan = Plan<Void>(record ?? .keyspaceDropped(stored), "keyspace \(name)") { _, _ in }
        let (image, local) = (context.image, TenantName.localName(of: stored))
        guard !isStaged, local != KeyspaceName.ofDefault, image.keyspace(named: stored) != nil,
            let tenant = image.tenancy.owner(of: stored)
        else { return plan }
        // This one holds the rules, so dropping it ends every prefix.
        if local == SystemKeyspaceName.cache.rawValue {
            return plan.requiring(.flushed(tenant.id), of: tenant, in: image)
        }
        guard !KeyspaceName.isSystem(local) else { return plan }
        let unused = CacheCondition.unused(keyspace: local, of: tenant.id, ignoring: [])
        return plan.requiring(unused, of: tenant, in: image)
    }
}

extension SetKeyspacePolicyRequest: AdminOperation {
    public var action: String { "SetKeyspacePolicy" }

    public func plan(in context: OperationContext) throws -> Plan<KeyspacePolicy> {
        let stored = try context.storedName(ofKeyspace: name, for: .alter)
        let given = policy ?? KeyspacePolicy()
        var amended = KeyspacePolicy(
            context.image.keyspace(named: stored)?.policy ?? PlacementPolicy()
        )
        if setReplicas { amended.replicas = given.replicas }
        if setRegions { amended.regions = given.regions }
        if setLeaderRegion { amended.leaderRegion = given.leaderRegion }
        let valid = try amended.validated()
        return Plan(.keyspacePolicySet(stored, valid), "keyspace \(name)") { _, _ in
            KeyspacePolicy(valid)
        }
    }
}

extension ListKeyspacesRequest: AdminOperation {
    public var action: String { "ListKeyspaces" }
    public var freshness: MetadataFreshness { .currentIfAvailable }

    public func plan(
        in context: OperationContext
    ) throws -> Plan<[(record: KeyspaceRecord, name: String)]> {
        let (authority, image) = (context.authority, context.image)
        func hasSomeKeys(in name: String) -> Bool {
            guard let permissions = authority.permissions, !KeyspaceName.isSystem(name),
                !permissions.denies(.describe, .keyspace(name))
            else { return false }
            return [ACLOperation.read, .write].contains {
                !permissions.keyPrefixes(allowing: $0, in: name).isEmpty
            }
        }
        let visible = image.keyspaces.compactMap {
            record -> (record: KeyspaceRecord, name: String)? in
            guard !record.isDeleted,
                let name = authority.visibleName(of: record.name, in: image.tenancy),
                authority.allows(.describe, .keyspace(name)) || hasSomeKeys(in: name)
            else { return nil }
            return (record, name)
        }
        return Plan(visible)
    }
}

extension OperationContext {
    /// A partition's name does not tell its prefix, so it may hold any key that a rule protects.
    fileprivate func requireWritingAllCacheKeys(in partition: String) throws {
        guard let tenant = image.tenancy.owner(of: partition),
            tenant.id == authority.identity.tenant
        else { return }
        for rule in tenant.acls where rule.type == .cacheKey && !rule.isAllowed {
            guard authority.permissions?.denies(.write, ACLResource(.cacheKey, rule.name)) == true
            else { continue }
            var error = OperationError(
                .denied,
                "permission denied: deleting durable keys may bypass the rule \(TenantACL(rule).text)"
            )
            error.deniedResource = "keyspace \(partition)"
            throw error
        }
    }

    fileprivate func storedName(
        ofKeyspace name: String,
        for operation: ACLOperation
    ) throws -> String {
        let local = image.tenancy.hasHadTenants ? TenantName.localName(of: name) : name
        guard KeyspaceName.isUsable(local) else { throw OperationError(.nameMalformed(name)) }
        guard authority.allows(operation, .keyspace(local)),
            let stored = authority.storedName(of: name, in: image.tenancy)
        else {
            throw OperationError.denied("keyspace \(name)")
        }
        return stored
    }
}
