internal import MartletController
internal import MartletHost
public import MartletModel

/// One ACL of a tenant.
public struct ACLRule: DeclaredResource, Hashable, CustomStringConvertible {
    public enum ResourceType: String, Codable, Sendable, CaseIterable {
        case topic, group, keyspace, cluster, user
        case transactionalID = "transactional-id"
        case delegationToken = "delegation-token"
        case subject, service
        case flagSet = "flag-set"
        case cacheKey = "cache-key"
    }

    public enum Operation: String, Codable, Sendable, CaseIterable {
        case all, read, write, create, delete, alter, describe
        case clusterAction = "cluster-action"
        case describeConfigs = "describe-configs"
        case alterConfigs = "alter-configs"
        case idempotentWrite = "idempotent-write"
        case createTokens = "create-tokens"
        case describeTokens = "describe-tokens"
        case twoPhaseCommit = "two-phase-commit"
    }

    public static let fields: [ResourceField] = [
        .init("user", .string, .required, "A user of the tenant, or `*` for all."),
        .init(
            "operation",
            .choice(Operation.allCases.map(\.rawValue)),
            .required,
            "What the user does."
        ),
        .init(
            "resource_type",
            .choice(ResourceType.allCases.map(\.rawValue)),
            .required,
            "One of \(ResourceType.allCases.map { "`\($0.rawValue)`" }.joined(separator: ", "))."
        ),
        .init(
            "resource_name",
            .string,
            .optional,
            "A name, or `*` for all. Every type but `cluster` needs one.",
            flag: .init(syntax: .custom)
        ),
        .init(
            "prefix",
            .bool,
            .defaulted(false),
            "Whether it covers all names that start with `resource_name`. Default: `false`.",
            flag: .init(help: "Treat the resource names as prefixes.")
        ),
        .init(
            "deny",
            .bool,
            .defaulted(false),
            "Whether it denies the operations instead of allowing them. Default: `false`.",
            flag: .init(syntax: .custom)
        ),
        .init(
            "host",
            .string,
            .defaulted("*"),
            "The client's IP address. Default: `*`, for all.",
            flag: .init(
                help: "Only for clients at this IP address or CIDR range. Repeatable.",
                valueName: "ip,...",
                syntax: .repeatedNames
            )
        ),
    ]

    public var user: String
    public var operation: Operation
    public var resourceType: ResourceType
    public var resourceName: String?
    public var prefix: Bool?
    public var deny: Bool?
    public var host: String?

    public init(
        user: String,
        operation: Operation,
        resourceType: ResourceType,
        resourceName: String?
    ) {
        self.user = user
        self.operation = operation
        self.resourceType = resourceType
        self.resourceName = resourceName
    }

    /// Has every field, so that two values for the same ACL are equal; the enums list all the server's names.
    public init(_ acl: TenantACL) {
        user = ACLPrincipal.shortened(acl.user)
        operation = Operation(rawValue: acl.operation) ?? .all
        resourceType = ResourceType(rawValue: acl.resourceType) ?? .cluster
        resourceName = resourceType == .cluster ? nil : acl.resourceName
        (prefix, deny, host) = (acl.isPrefix, acl.isDeny, acl.host)
    }

    /// The same ACL with every default filled in, as the cluster lists it.
    public var normalized: ACLRule { ACLRule(message) }

    /// Names are compared by their bytes, as the cluster does.
    public static func == (left: ACLRule, right: ACLRule) -> Bool {
        left.names == right.names && left.prefix == right.prefix && left.deny == right.deny
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(names) }

    private var names: [ExactName?] {
        let texts: [String?] = [
            user, operation.rawValue, resourceType.rawValue, resourceName, host,
        ]
        return texts.map { $0.map(ExactName.init) }
    }

    public var message: TenantACL {
        TenantACL(
            resourceType: resourceType.rawValue,
            resourceName: resourceName ?? "",
            isPrefix: prefix ?? false,
            user: user,
            host: host ?? "*",
            operation: operation.rawValue,
            isDeny: deny ?? false
        )
    }

    /// Such as `bob: allow read on topic orders`.
    public var description: String {
        "\(user): \(deny == true ? "deny" : "allow") \(operation.rawValue) on \(resourceType.rawValue)"
            + (prefix == true ? " prefix" : "") + (resourceName.map { " \($0)" } ?? "")
            + (host == nil || host == "*" ? "" : " from \(host ?? "")")
    }

    public func validate() throws(ManifestError) {
        try UserResource.validate(name: user)
        try validateResource()
    }

    public func validateResource() throws(ManifestError) {
        guard resourceType == .cluster || resourceName?.isEmpty == false else {
            throw ManifestError(
                "the ACL of '\(Redaction.user(user))' on a \(resourceType.rawValue) needs a resource name, or * for all"
            )
        }
    }
}
