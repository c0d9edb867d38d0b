public import MartletModel

/// What `node.json` records of a node's place in its cluster.
///
/// The texts are as they were given.
public struct RecordedMembership: Sendable, Equatable {
    public var cluster: ClusterID
    public var node: NodeID

    /// The initial members; nil if the last start was by a version that does not record them.
    public var members: String?

    /// The other nodes at the time that this one joined; nil for a founder.
    public var peers: String?

    /// The nodes that joined a cluster that this node founded alone.
    public var others: String?

    /// The snapshot that the cluster was restored from.
    public var origin: String?

    /// The clusters that the node has left by `--force-new-cluster`.
    public var formerClusters: [ClusterID]

    /// The cluster's Kafka authentication modes when this node joined; nil if it inherited none.
    public var kafkaAuth: String?

    /// The ports that an earlier release left open to other hosts; nil if one was the last to start here.
    public var anonymous: String?

    public init(
        cluster: ClusterID,
        node: NodeID,
        members: String? = nil,
        peers: String? = nil,
        others: String? = nil,
        origin: String? = nil,
        formerClusters: [ClusterID] = [],
        kafkaAuth: String? = nil,
        anonymous: String? = ""
    ) {
        self.cluster = cluster
        self.node = node
        self.members = members
        self.peers = peers
        self.others = others
        self.origin = origin
        self.formerClusters = formerClusters
        self.kafkaAuth = kafkaAuth
        self.anonymous = anonymous
    }
}
