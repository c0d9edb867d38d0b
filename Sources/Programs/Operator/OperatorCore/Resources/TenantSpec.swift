public import MartletModel
public import MartletResources

/// A tenant, and the namespaces that may manage it.
///
/// It is in its Cluster's namespace and has the tenant's name, so only the cluster's owners can bind a
/// namespace, and two resources cannot claim one tenant.
public struct TenantSpec: ClusterScopedSpec {
    private enum CodingKeys: CodingKey {
        case clusterRef, namespaces, quotas, suspended, deletionPolicy
    }

    public static let kind = "Tenant"
    public static let crossesNamespaces = false

    /// The tenant whose admins administer the cluster.
    public static let defaultName = "default"

    public var clusterRef: ClusterReference
    public var namespaces: [String]?
    public var quotas: [String: JSONValue]?
    public var suspended: Bool?
    public var deletionPolicy: DeletionPolicy?
    private let json: JSONValue

    public typealias Status = TenantStatus

    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        clusterRef = try fields.decode(ClusterReference.self, forKey: .clusterRef)
        namespaces = try fields.decodeIfPresent([String].self, forKey: .namespaces)
        quotas = try fields.decodeIfPresent([String: JSONValue].self, forKey: .quotas)
        suspended = try fields.decodeIfPresent(Bool.self, forKey: .suspended)
        deletionPolicy = try fields.decodeIfPresent(DeletionPolicy.self, forKey: .deletionPolicy)
        json = try JSONValue(from: decoder)
    }

    public func resource(named name: String) throws(Outcome) -> TenantResource {
        guard name != Self.defaultName else {
            throw Outcome(
                .invalidSpec,
                "the tenant 'default' administers the cluster, so it cannot be given to a namespace"
            )
        }
        var tenant = try TenantResource(spec: json, with: ["name": .string(name)])
        tenant.quotas = try quotas?.limits()
        return try tenant.validated()
    }
}

/// The status of a Tenant, and of the resources in one.
public struct TenantStatus: ResourceStatus {
    public var conditions: [Condition] = []
    public var observedGeneration: Int64?

    /// Set once the resource has been applied; only then can its deletion delete anything.
    public var tenant: String?

    public init() {}
}

extension TenantResource {
    /// Applies the rules that `martlet apply` does.
    func validated() throws(Outcome) -> TenantResource {
        do throws(ManifestError) {
            try validate()
            return self
        } catch {
            throw Outcome(.invalidSpec, error.message)
        }
    }
}

extension [String: JSONValue] {
    func limits() throws(Outcome) -> QuotaLimits {
        let values = try texts(of: "quotas")
        let limits = values.compactMapValues(Quantity.parse)
        guard let name = keys.sorted().first(where: { limits[$0] == nil }) else { return limits }
        throw Outcome(
            .invalidSpec,
            "invalid \(name) quota '\(values[name] ?? "")': expected a number such as 500 or 10Gi"
        )
    }
}
