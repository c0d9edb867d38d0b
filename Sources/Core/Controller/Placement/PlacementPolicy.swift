/// What a user asks of the placement of a topic or keyspace.
public struct PlacementPolicy: Sendable, Equatable {
    /// The topic setting that changes the replication factor; it is kept in `TopicRecord.replicationFactor`.
    public static let replicasSetting = "replication.factor"

    /// The value of `replicasSetting` that lets the factor follow the size of the cluster.
    public static let automaticReplicas = "auto"

    public static let regionsSetting = "placement.regions"
    public static let leaderRegionSetting = "placement.leader.region"

    /// The most regions that a policy can name.
    public static let regionsMax = 16

    /// The requested number of replicas; nil follows the size of the cluster.
    public var replicas: Int?

    /// The only regions that may hold replicas; empty allows every node.
    public var regions: [String]

    /// The region that leads whenever it has a live replica.
    public var leaderRegion: String?

    public init(replicas: Int? = nil, regions: [String] = [], leaderRegion: String? = nil) {
        self.replicas = replicas
        self.regions = regions
        self.leaderRegion = leaderRegion
    }
}

extension TopicRecord {
    public var policy: PlacementPolicy {
        PlacementPolicy(
            replicas: replicationFactor,
            regions: setting(PlacementPolicy.regionsSetting)?.split(separator: ",").map(String.init)
                ?? [],
            leaderRegion: setting(PlacementPolicy.leaderRegionSetting).flatMap {
                $0.isEmpty ? nil : $0
            }
        )
    }
}

/// Why a placement request cannot be met.
public enum PlacementProblem: Sendable, Equatable, CustomStringConvertible {
    /// The cluster was founded or upgraded a moment ago, and no node has reported its region yet.
    case notEnabled
    case invalidRegions
    case tooFewNodes(regions: [String], found: Int, needed: Int)
    case leaderRegionEmpty(String)
    case leaderRegionExcluded(String)

    /// A manual assignment names this node.
    case outsideRegions(node: String)
    case invalidKeyspaceReplicas(Int)
    case defaultKeyspace
    case lastUndrainedNode

    /// Without the node, the regions of the named group would have too few nodes.
    case removalBreaksPin(group: String, regions: [String])

    /// The cause and the fix, for clients.
    public var description: String {
        switch self {
        case .notEnabled:
            "placement is not enabled until the nodes have started and reported their regions: retry"
        case .invalidRegions:
            "invalid regions: expected at most \(PlacementPolicy.regionsMax) names of \(RegionName.rule)"
        case .tooFewNodes([], let found, let needed):
            "\(needed) replicas need as many nodes, but only \(found) can hold them: add nodes or "
                + "ask for fewer replicas"
        case .tooFewNodes(let regions, let found, let needed):
            "\(needed) replicas need as many nodes in \(regions.joined(separator: ", ")), which has "
                + "\(found): start nodes with --region, allow more regions or ask for fewer replicas"
        case .leaderRegionEmpty(let region):
            "no node is in the leader region \(region): start one with --region \(region)"
        case .leaderRegionExcluded(let region):
            "the leader region \(region) is not among the allowed regions"
        case .outsideRegions(let node):
            "node \(node) is outside the topic's \(PlacementPolicy.regionsSetting)"
        case .invalidKeyspaceReplicas(let count):
            "invalid replica count \(count): a keyspace has 3 or 5 replicas"
        case .defaultKeyspace:
            "the default keyspace is on every node: create another keyspace to choose its placement"
        case .lastUndrainedNode:
            "every other voting member is drained or leaving: undrain one first"
        case .removalBreaksPin(let group, let regions):
            "\(group) is pinned to \(regions.joined(separator: ", ")), which would have too few "
                + "nodes: add a node there or change its placement first"
        }
    }
}
