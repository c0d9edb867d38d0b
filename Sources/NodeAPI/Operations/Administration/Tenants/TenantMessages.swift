public import MartletController
public import MartletModel

// Conversions between the messages of the Tenants service and the controller's records.

extension TenantSummary {
    init(_ tenant: TenantRecord, in image: MetadataImage) {
        self.init(tenant, in: image, userCount: image.users(of: tenant).count)
        userQuotas = tenant.userQuotas.map {
            UserQuotaLimits(
                user: UserQuotaLimits.listedNames[$0.user] ?? $0.user,
                limits: $0.quotas.limits
            )
        }
        clientQuotas = tenant.clientQuotas.map { entry in
            ClientQuotaLimits(
                client: entry.entity.client.text,
                user: entry.entity.user.map { UserQuotaLimits.listedNames[$0.text] ?? $0.text }
                    ?? "",
                limits: entry.quotas.limits
            )
        }
    }

    /// Sorted by name, and without the users' quotas; the users are counted in one pass.
    static func list(_ tenants: [TenantRecord], in image: MetadataImage) -> [TenantSummary] {
        var userCounts: [TenantID: Int] = [:]
        for user in image.users.users {
            if let id = image.identity(ofLogin: user.name)?.tenant {
                userCounts[id, default: 0] += 1
            }
        }
        return tenants.sorted { $0.name < $1.name }.map {
            TenantSummary($0, in: image, userCount: userCounts[$0.id] ?? 0)
        }
    }

    private init(_ tenant: TenantRecord, in image: MetadataImage, userCount: Int) {
        let topics = image.topics(of: tenant)
        self.init(
            name: tenant.name,
            id: UInt64(tenant.id.number),
            isSuspended: tenant.isSuspended,
            admins: tenant.admins,
            regions: tenant.regions,
            quotas: tenant.quotas.limits,
            keyspaceCount: Int64(image.keyspaces(of: tenant).count { !$0.comesWithCache }),
            topicCount: Int64(topics.count),
            partitionCount: Int64(topics.reduce(0) { $0 + $1.partitions.count }),
            userCount: Int64(userCount),
            aclCount: Int64(tenant.acls.count)
        )
    }
}

extension UserQuotaLimits {
    /// By stored name: `*` stands for every user here, so the user of that name needs another spelling.
    static let listedNames = [UserQuotas.everyUser: "*", "*": "CN=*"]

    static func storedName(of listed: String, in tenant: TenantRecord) -> String {
        if listed != "*",
            tenant.userQuotas.contains(where: { ExactName($0.user) == ExactName(listed) })
        {
            return listed
        }
        return listedNames.first { $0.value == listed }?.key ?? listed
    }
}

extension QuotaLimit {
    /// For the audit log.
    var text: String { "\(name)=\(value)" }
}

extension QuotaKind {
    init(named name: String) throws {
        guard let kind = Self.allCases.first(where: { $0.name == name }) else {
            throw OperationError.unknown("quota", name, among: Self.allCases.map(\.name))
        }
        self = kind
    }
}

extension Quotas {
    /// Zero is rejected: a client could mean "nothing" by it, but the controller would store "unlimited".
    init(validating limits: [QuotaLimit]) throws {
        self.init()
        for limit in limits {
            let kind = try QuotaKind(named: limit.name)
            guard (1...UInt64(Int64.max)).contains(limit.value) else {
                throw OperationError(
                    .invalid,
                    "the \(kind.name) quota must be from 1 to \(Int64.max); remove it for no limit"
                )
            }
            self[kind] = limit.value
        }
    }

    var limits: [QuotaLimit] { kinds.map { QuotaLimit(name: $0.name, value: self[$0] ?? 0) } }
}

extension TenantACL {
    public init(_ acl: ACLBinding) {
        self.init(
            resourceType: acl.type.name,
            resourceName: acl.name.text,
            isPrefix: acl.pattern == .prefixed,
            user: ACLPrincipal.shortened(acl.principal),
            host: acl.host,
            operation: acl.operation.name,
            isDeny: !acl.isAllowed
        )
    }

    /// The user without Kafka's prefix.
    var userName: String { ACLPrincipal.userName(in: user) }

    /// Equal for two messages that stand for the same ACL.
    var key: [ExactName] {
        let isCluster = resourceType == ACLResourceType.cluster.name
        return [
            resourceType, isCluster ? "" : resourceName, "\(isPrefix)",
            ACLPrincipal.principal(named: user), host, operation,
            "\(isDeny)",
        ].map(ExactName.init)
    }

    /// For the audit log, such as `allow bob read on topic orders from *`.
    var text: String {
        "\(isDeny ? "deny" : "allow") \(user) \(operation) on \(resourceType) "
            + "\(isPrefix ? "prefix " : "")\(resourceName) from \(host)"
    }
}

extension ACLBinding {
    init(parsing acl: TenantACL) throws {
        let (types, operations) = (ACLResourceType.allCases, ACLOperation.allCases)
        guard let type = types.first(where: { $0.name == acl.resourceType }) else {
            throw OperationError.unknown(
                "resource type",
                acl.resourceType,
                among: types.map(\.name)
            )
        }
        guard let operation = operations.first(where: { $0.name == acl.operation }) else {
            throw OperationError.unknown("operation", acl.operation, among: operations.map(\.name))
        }
        self.init(
            type,
            type == .cluster ? ACLResource.cluster.name : ByteSlice(acl.resourceName),
            pattern: acl.isPrefix ? .prefixed : .literal,
            principal: ACLPrincipal.principal(named: acl.user),
            host: acl.host,
            operation: operation,
            isAllowed: !acl.isDeny
        )
    }
}

extension ACLFilter {
    init(exactly acl: ACLBinding) {
        self.init(
            type: acl.type,
            pattern: acl.pattern == .prefixed ? .prefixed : .literal,
            name: acl.name,
            principal: acl.principal,
            host: acl.host,
            operation: acl.operation,
            isAllowed: acl.isAllowed
        )
    }
}

extension KeyspaceRecord {
    /// Whether any use of the cache creates it.
    fileprivate var comesWithCache: Bool {
        partition == .ofDefault
            || TenantName.localName(of: name) == SystemKeyspaceName.cache.rawValue
    }
}
