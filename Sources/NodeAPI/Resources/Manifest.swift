internal import MartletController
internal import MartletHost
internal import MartletModel

/// The desired state of some of a cluster's resources.
///
/// A field that is nil is not managed. A list of admins or regions, or a map of settings or quotas, that
/// is given replaces the current one. Resources that a list lacks are deleted only by pruning.
public struct Manifest: Sendable, Equatable {
    public var tenants: [TenantResource]

    public init(tenants: [TenantResource]) { self.tenants = tenants }

    /// Checks what can be checked without a cluster; `own` is the name of the caller's tenant.
    public func validate(own: String) throws(ManifestError) {
        try ManifestError.requireUnique(tenants.map { $0.name ?? own }, "tenant")
        for tenant in tenants { try tenant.validate() }
    }
}

/// A tenant and what it contains.
public struct TenantResource: DeclaredResource, Equatable {
    public static let fields: [ResourceField] = [
        .init("name", .string, .required, "The tenant's name.", example: "acme", isIdentity: true),
        .init(
            "admins",
            .stringSet,
            .defaulted([]),
            "The users that may do everything in the tenant. Default: none.",
            flag: .init(
                name: "admin",
                help: "A user that may do everything within the tenant. Repeatable.",
                valueName: "user",
                syntax: .repeatedUsers
            )
        ),
        .init(
            "regions",
            .stringSet,
            .defaulted([]),
            "The only regions that may hold its data. Default: all.",
            risk: LossPlan.regionRisk,
            flag: .init(
                help: "The only regions that may hold the tenant's replicas.",
                valueName: "region,...",
                syntax: .repeatedNames
            )
        ),
    ]

    /// Nil is the caller's own tenant.
    public var name: String?
    public var admins: [String]?
    public var regions: [String]?
    public var quotas: QuotaLimits?

    /// By user, or `*` for each user without a limit of its own.
    public var userQuotas: [String: QuotaLimits]?
    public var keyspaces: [KeyspaceResource]?
    public var topics: [TopicResource]?
    public var cachePrefixes: [CachePrefixResource]?
    public var users: [UserResource]?
    public var acls: [ACLRule]?

    public init(name: String? = nil) { self.name = name }

    public func validate() throws(ManifestError) {
        if let name, !TenantName.isValid(name) {
            throw ManifestError("invalid tenant name '\(name)': \(ManifestError.labelRule)")
        }
        let admins = (admins ?? []).map(ACLPrincipal.shortened)
        for user in admins + (userQuotas?.keys.sorted() ?? []) {
            try UserResource.validate(name: user)
        }
        guard admins.allSatisfy({ $0 != "*" }) else {
            throw ManifestError("'*' cannot be an admin; name each admin")
        }
        guard admins.count <= ControllerLimits.adminsOfTenantMax else {
            throw ManifestError("a tenant has at most \(ControllerLimits.adminsOfTenantMax) admins")
        }
        if let problem = KeyspacePolicy(regions: regions ?? []).regionProblem {
            throw ManifestError(problem)
        }
        try quotas?.validate(isOfUser: false)
        for limits in (userQuotas ?? [:]).values { try limits.validate(isOfUser: true) }
        try ManifestError.requireUnique(keyspaces?.map(\.name), "keyspace")
        try ManifestError.requireUnique(topics?.map(\.name), "topic")
        try ManifestError.requireUnique(users?.map(\.name), "user")
        for keyspace in keyspaces ?? [] { try keyspace.validate() }
        for topic in topics ?? [] { try topic.validate() }
        try CachePrefixResource.validate(cachePrefixes ?? [])
        for user in users ?? [] { try user.validate() }
        for acl in acls ?? [] { try acl.validate() }
    }
}

/// Why a manifest cannot be applied.
public struct ManifestError: Error, Equatable {
    static let labelRule = "expected 1 to 63 of a-z, 0-9 and hyphens, with no hyphen at either end"

    public let message: String

    /// Whether the manifest is valid in itself, but the cluster cannot be changed to match it.
    public let isConflict: Bool

    init(_ message: String, isConflict: Bool = false) {
        self.message = message
        self.isConflict = isConflict
    }

    static func requireUnique(_ names: [String]?, _ kind: String) throws(ManifestError) {
        var seen: Set<String> = []
        guard let name = names?.first(where: { !seen.insert($0).inserted }) else { return }
        throw ManifestError(
            "\(kind) '\(kind == "user" ? Redaction.user(name) : name)' is declared twice"
        )
    }
}

/// The response to `GET /api/v1/export`.
public struct ExportResponse: Codable, Sendable {
    public let tenants: [TenantResource]

    /// Describes each piece of existing configuration that a manifest has no field for.
    public let omitted: [String]

    public init(tenants: [TenantResource], omitted: [String]) {
        self.tenants = tenants
        self.omitted = omitted
    }
}
