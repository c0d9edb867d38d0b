internal import MartletController
public import MartletKeyspaceModel

/// A keyspace and its placement policy.
public struct KeyspaceResource: Codable, Sendable, Equatable {
    public var name: String

    /// 3 or 5.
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
        guard [3, 5].contains(replicas ?? 3) else {
            throw ManifestError("keyspace \(name): replicas must be 3 or 5")
        }
    }
}
