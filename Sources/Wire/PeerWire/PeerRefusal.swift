public import MartletModel

/// Why two nodes do not talk to each other.
public enum PeerRefusal: Error, Sendable, Equatable {
    /// The first bytes are no hello of ours.
    case notAPeer

    case damagedHello

    /// The older of the two must be upgraded.
    case noCommonVersion(theirs: ClosedRange<UInt16>, ours: ClosedRange<UInt16>)
    case otherCluster(theirs: ClusterID, ours: ClusterID)

    /// An address leads to another node than it should.
    case wrongNode(wanted: NodeID, reached: NodeID)

    /// The other side has no peer of that number.
    case unknownNode(NodeID, to: NodeID)

    /// A node was removed from the cluster, and is refused by this peer.
    case removedNode(NodeID, by: NodeID)
}

extension PeerRefusal: CustomStringConvertible {
    /// A sentence that says what is wrong and where to look.
    public var description: String {
        switch self {
        case .notAPeer:
            "The remote end is not a Martlet node: check that the address is a peer port, and that "
                + "both sides use TLS or neither does."
        case .damagedHello:
            "The peer's handshake was corrupted in transit."
        case .noCommonVersion(let theirs, let ours) where theirs.upperBound < ours.lowerBound:
            "The peer is too old: it runs Martlet 0.2 or earlier, which can be a peer only while the "
                + "cluster is at 0.2's feature level, 15. Stop every such node and start it with this "
                + "version; see docs/operations/upgrade.md."
        case .noCommonVersion(let theirs, let ours):
            "The peer supports protocol versions \(theirs.lowerBound) to \(theirs.upperBound), "
                + "and this node \(ours.lowerBound) to \(ours.upperBound): upgrade this node."
        case .otherCluster(let theirs, let ours):
            "The peer belongs to cluster \(theirs.hex), but this node to cluster \(ours.hex): check the "
                + "peer addresses and the data directory."
        case .wrongNode(let wanted, let reached):
            "The address of node \(wanted.hex) was answered by node \(reached.hex): check the "
                + "peer addresses."
        case .unknownNode(let node, let peer):
            "Node \(peer.hex) does not know node \(node.hex): add the node to the cluster first."
        case .removedNode(let node, let peer):
            "Node \(node.hex) was removed from the cluster, according to node \(peer.hex): to rejoin, add it "
                + "as a new member and start it with an empty data directory."
        }
    }
}
