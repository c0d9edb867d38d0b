public import MartletModel
public import MartletPeerWire
public import NIOCore

/// A node's identity, listen address and initial peers.
public struct PeerTransportSettings: Sendable {
    public var cluster: ClusterID
    public var own: NodeID

    /// Where this node listens; port 0 takes a free one.
    public var host: String
    public var port: Int

    /// The other nodes.
    public var peers: [PeerAddress]

    /// Nil if nodes connect in plain text and trust the network.
    public var tls: PeerTLS?

    /// The clusters that this node left by force; their nodes are told that they were removed.
    public var formerClusters: [ClusterID] = []

    /// Whether `cluster` was chosen to differ from an earlier one's, whose nodes are then never believed.
    public var hasClusterToken = false

    /// The host by which other nodes reach this one.
    public var advertisedHost: String?

    /// The number of accepted connections that may be open at once.
    public var connectionsMax = TransportLimits.acceptedConnectionsMax

    /// Supplies the answer to a joining node's `MemberQuery`; without it, the query is rejected.
    ///
    /// It has the members, and the settings that the node inherits, which are sent unless they are empty.
    public var roster: (@Sendable () -> EventLoopFuture<(MemberRoster, String)?>)?

    var timings = PeerTimings()

    public init(
        cluster: ClusterID,
        own: NodeID,
        host: String,
        port: Int,
        peers: [PeerAddress],
        tls: PeerTLS? = nil
    ) {
        self.cluster = cluster
        self.own = own
        self.host = host
        self.port = port
        self.peers = peers
        self.tls = tls
    }
}
