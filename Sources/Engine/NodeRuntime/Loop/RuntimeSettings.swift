public import MartletController
public import MartletModel

/// What a node knows about itself and its cluster before it has read any metadata.
public struct RuntimeSettings: Sendable {
    public var cluster: ClusterID

    /// The record that the node registers with the control group; the runtime fills in `life`.
    public var record: NodeRecord

    /// The members that the node's configuration names, including the node itself.
    public var initialMembers: [ClusterMember]

    /// Whether `initialMembers` found a new cluster; false for a node that joins a running one.
    public var foundsCluster: Bool

    /// Whether the runtime proposes the founding members, `record` and the default keyspace.
    ///
    /// Tests turn this off to observe the states before registration.
    public var registersNode = true

    /// The region that the node reports; empty for none.
    public var region = ""

    /// See `UpgradeCoordinator`.
    public var holdsFeatureLevel = false

    public var metrics = MetricsSettings()

    /// Checks OIDC tokens; nil if the node accepts none.
    public var tokens: (any TokenVerifier)?

    /// Nil if tracing is off.
    public var tracing: NodeTracing?

    /// By default no request counts as slow.
    public var slowRequests = SlowRequestLog()

    public init(
        cluster: ClusterID,
        record: NodeRecord,
        initialMembers: [ClusterMember],
        foundsCluster: Bool
    ) {
        self.cluster = cluster
        self.record = record
        self.initialMembers = initialMembers
        self.foundsCluster = foundsCluster
    }
}
