public import MartletModel

/// Something about a connection between nodes that people may want to know.
public enum PeerEvent: Sendable, Equatable {
    /// The peer has answered; this node's frames reach it.
    case connected(to: NodeID)

    case disconnected(from: NodeID, String)

    /// A peer that was connected until just now refuses connections, so its process has probably died.
    case portClosed(at: NodeID)

    /// A ping's answer has come; how long after the ping, in nanoseconds.
    case roundTrip(to: NodeID, UInt64)

    /// This node was removed from the cluster, says a peer: it is to stop.
    case removed(by: NodeID)

    /// A node that is not a peer knows this one from a cluster that its data directory has lost: it is to stop.
    case recognized(by: NodeID, withSameDirectory: Bool)

    /// No connection came about, or an accepted one was closed; a sentence that says why.
    case refused(String)
}
