public import MartletModel

/// A tenant as the admin API shows it.
public struct TenantDetails: Codable, Sendable, Equatable {
    /// The limits of a Kafka client ID.
    public struct ClientQuota: Codable, Sendable, Equatable {
        /// Empty for each client ID without a limit of its own.
        public let clientId: String

        /// Nil if all users share the limits.
        public let user: String?
        public let quotas: QuotaLimits
    }

    public let name: String
    public let suspended: Bool
    public let admins: [String]
    public let regions: [String]
    public let quotas: QuotaLimits

    /// By user, or `*` for each user without a limit of its own; nil if there are none.
    public let userQuotas: [String: QuotaLimits]?

    /// Nil if there are none.
    public let clientQuotas: [ClientQuota]?

    /// How many of each the tenant has.
    public let keyspaces: Int64
    public let topics: Int64
    public let partitions: Int64
    public let users: Int64
    public let acls: Int64

    public init(_ tenant: TenantSummary) {
        (name, suspended, admins, regions) = (
            tenant.name, tenant.isSuspended, tenant.admins, tenant.regions
        )
        quotas = QuotaLimits(tenant.quotas)
        userQuotas = tenant.userQuotas.isEmpty ? nil : tenant.quotasByUser
        let clients = tenant.clientQuotas.map {
            ClientQuota(
                clientId: $0.client,
                user: $0.user.isEmpty ? nil : $0.user,
                quotas: QuotaLimits($0.limits)
            )
        }
        clientQuotas = clients.isEmpty ? nil : clients
        (keyspaces, topics, partitions) = (
            tenant.keyspaceCount, tenant.topicCount, tenant.partitionCount
        )
        (users, acls) = (tenant.userCount, tenant.aclCount)
    }
}

/// A change of an existing tenant; nil keeps a field.
public struct TenantUpdate: DeclaredResource, Equatable {
    public static let fields: [ResourceField] =
        TenantResource.mutableFields + [
            .init(
                "suspended",
                .bool,
                .defaulted(false),
                "Whether all its clients are rejected. Default: `false`.",
                risk: LossPlan.accessRisk
            )
        ]

    public var admins: [String]?
    public var regions: [String]?
    public var suspended: Bool?

    public init(suspended: Bool? = nil) { self.suspended = suspended }

    public func validate() throws(ManifestError) { try TenantResource(fieldsOf: self).validate() }
}
