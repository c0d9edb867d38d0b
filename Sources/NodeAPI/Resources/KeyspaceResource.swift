internal import MartletController
public import MartletModel

/// A keyspace and its placement policy.
public struct KeyspaceResource: DeclaredResource, CollectedResource, Equatable {
    public static let collection = "keyspaces"
    public static let fields: [ResourceField] = [
        .init("name", .string, .required, "The keyspace's name.", isIdentity: true),
        .init(
            "replicas",
            .integer(3...5, only: [3, 5]),
            .unmanaged,
            "3 or 5. If it is omitted, a new keyspace gets the cluster's default and an existing "
                + "one keeps its count.",
            flag: .init(
                help: "How many nodes hold the keyspace.",
                valueName: "3|5",
                isClearable: true
            )
        ),
        .init(
            "regions",
            .stringSet,
            .defaulted([]),
            "The only regions that may hold replicas. Default: those of the tenant.",
            risk: LossPlan.regionRisk,
            flag: .regions
        ),
        .init(
            "leader_region",
            .string,
            .optional,
            "The region that should lead.",
            flag: .leaderRegion
        ),
    ]

    public var name: String
    public var replicas: Int64?
    public var regions: [String]?
    public var leaderRegion: String?

    public init(
        name: String,
        replicas: Int64? = nil,
        regions: [String]? = nil,
        leaderRegion: String? = nil
    ) {
        self.name = name
        self.replicas = replicas
        self.regions = regions
        self.leaderRegion = leaderRegion
    }

    /// Nil leaves the placement to the cluster.
    public var policy: KeyspacePolicy? {
        let policy = KeyspacePolicy(
            replicas: replicas ?? 0,
            regions: regions ?? [],
            leaderRegion: leaderRegion ?? ""
        )
        return policy == KeyspacePolicy() ? nil : policy
    }

    /// Gives the keyspace of this stored name the fields that are set, and keeps its others.
    public func update(of name: String) -> SetKeyspacePolicyRequest {
        SetKeyspacePolicyRequest(
            name: name,
            policy: policy ?? KeyspacePolicy(),
            setReplicas: replicas != nil,
            setRegions: regions != nil,
            setLeaderRegion: leaderRegion != nil
        )
    }

    /// Removes the regions if they are those that the keyspace gets from its tenant without naming any.
    public mutating func omitRegions(inheritedFrom tenantRegions: [String]) {
        if regions.map(Set.init) == Set(tenantRegions) { regions = [] }
    }

    public func validate() throws(ManifestError) {
        guard KeyspaceName.isSound(name) else {
            throw ManifestError("invalid keyspace name '\(name)': \(ManifestError.labelRule)")
        }
        try validatePolicy()
    }

    public func validatePolicy() throws(ManifestError) {
        if let problem = rangeProblem ?? policy?.regionProblem {
            throw ManifestError("keyspace \(name): \(problem)")
        }
    }
}

extension KeyspacePolicy {
    /// Nil if the names and the number of its regions are valid.
    var regionProblem: String? {
        let names = regions + (leaderRegion.isEmpty ? [] : [leaderRegion])
        return regions.count <= PlacementPolicy.regionsMax && names.allSatisfy(RegionName.isValid)
            ? nil : PlacementProblem.invalidRegions.description
    }
}
