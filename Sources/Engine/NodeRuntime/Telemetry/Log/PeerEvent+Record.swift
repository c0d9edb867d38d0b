public import MartletPeerWire

extension PeerEvent {
    /// What people are told of it; nil if it is for metrics only.
    public var record: LogRecord? {
        switch self {
        case .connected(let node): LogRecord(.info, "connected to peer", [.node("peer", node)])
        case .disconnected(let node, let reason):
            LogRecord(
                .warn,
                "lost connection to peer",
                [.node("peer", node), .text("reason", reason)]
            )
        case .refused(let reason):
            LogRecord(.warn, "peer connection failed", [.text("reason", reason)])
        case .removed(let peer):
            LogRecord(.error, "this node was removed from the cluster", [.node("peer", peer)])
        case .recognized(let peer, _):
            LogRecord(.error, "this node belongs to another node's cluster", [.node("peer", peer)])
        case .roundTrip, .portClosed: nil
        }
    }
}
