internal import MartletModel

/// Which of the other nodes are heard of.
///
/// Nodes exchange heartbeats several times in an election timeout, once for all their groups; that stands
/// in for the heartbeats of groups that are quiescent.
struct PeerLiveness {
    private struct Peer {
        let node: NodeID
        var heardAt = Tick.zero
        var isSilent = false

        /// Since when it is heard of without a break.
        var steadySince = Tick.zero

        /// Its start that it was last heard in; nil if it never was.
        var boots: UInt64?

        /// The number of its heartbeats during `countedTicks`.
        var heartbeatCount = 0
    }

    /// The ticks over which paces are compared, and the punctual ones that end a comparison.
    private static let paceTicks = 60

    private var peers: [Peer]
    private var countedTicks = 0
    private var punctualTicks = paceTicks

    init(_ nodes: [NodeID]) { peers = nodes.map { Peer(node: $0) } }

    /// The cluster has other nodes; one that is new counts as heard of now.
    mutating func follow(_ nodes: [NodeID], at now: Tick) {
        peers = nodes.map { node in
            peers.first { $0.node == node } ?? Peer(node: node, heardAt: now)
        }
    }

    /// What a heartbeat changes.
    enum News {
        case none

        /// It was silent, and goes on where it was.
        case isBack

        /// It has started anew, so its replicas lead nothing.
        case hasRestarted
    }

    mutating func heard(_ node: NodeID, boots: UInt64, at now: Tick) -> News {
        guard let index = peers.firstIndex(where: { $0.node == node }) else { return .none }
        let known = peers[index].boots
        // A heartbeat from before its last start was on the way for long.
        if let known, boots < known { return .none }
        let wasSilent = peers[index].isSilent
        peers[index].heardAt = now
        peers[index].isSilent = false
        peers[index].heartbeatCount += 1
        peers[index].boots = boots
        if boots != known || wasSilent { peers[index].steadySince = now }
        if boots != known { return .hasRestarted }
        return wasSilent ? .isBack : .none
    }

    /// Counts a tick of this shard against the peers' heartbeats, from the first late one on.
    ///
    /// Nodes that compete for cores take turns at being late, so a few punctual ticks restart nothing.
    mutating func countTick(isLate: Bool) {
        punctualTicks = isLate ? 0 : punctualTicks + 1
        countedTicks += 1
        if punctualTicks >= Self.paceTicks {
            countedTicks = 0
            for index in peers.indices { peers[index].heartbeatCount = 0 }
        } else if countedTicks >= 2 * Self.paceTicks {
            countedTicks /= 2
            for index in peers.indices { peers[index].heartbeatCount /= 2 }
        }
    }

    /// Whether a peer has sent over 1.5 heartbeats for each counted tick of this shard.
    ///
    /// Idle peers send half as many heartbeats, so beside them this node must be twice as slow.
    var isOutpaced: Bool { peers.contains { 2 * $0.heartbeatCount > 3 * countedTicks } }

    /// The nodes that were heard of until now, and not for `ticks`.
    mutating func fallenSilent(at now: Tick, after ticks: Int) -> [NodeID] {
        var fallen: [NodeID] = []
        for index in peers.indices
        where !peers[index].isSilent && now >= peers[index].heardAt + ticks {
            peers[index].isSilent = true
            fallen.append(peers[index].node)
        }
        return fallen
    }

    /// Whether it has run for so long that it will go on.
    func isSteady(_ node: NodeID, at now: Tick, for ticks: Int) -> Bool {
        guard let peer = peers.first(where: { $0.node == node }), peer.boots != nil else {
            return false
        }
        return !peer.isSilent && now >= peer.steadySince + ticks
    }

    /// Whether the node has sent no heartbeat for `ticks`, or is not a peer.
    func isSilent(_ node: NodeID, at now: Tick, for ticks: Int) -> Bool {
        peers.first { $0.node == node }.map { now >= $0.heardAt + ticks } ?? true
    }

    /// The ticks since the node's last heartbeat, or since it became a peer; zero if it is none.
    func silentTicks(of node: NodeID, at now: Tick) -> Int {
        peers.first { $0.node == node }.map { Int(clamping: now.number - $0.heardAt.number) } ?? 0
    }

    /// True also of a node that is none of the peers.
    func isSilent(_ node: NodeID) -> Bool {
        peers.first { $0.node == node }?.isSilent ?? true
    }
}
