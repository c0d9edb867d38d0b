internal import MartletModel
internal import MartletPeerWire

/// The highest watermarks that this node has seen of each other node's journals.
struct PeerWatermarks {
    private struct Peer {
        let node: NodeID

        /// The random number of the peer's latest start; zero if only the metadata told of the peer.
        var start: UInt64 = 0
        var life: DiskWatermark
        var shards: ShardWatermarks

        init(_ node: NodeID, start: UInt64, life: DiskWatermark) {
            self.node = node
            self.start = start
            self.life = life
            shards = ShardWatermarks(incarnation: life.incarnation)
        }
    }

    private var peers: [Peer] = []

    func heard(of node: NodeID) -> ObservedWatermark? {
        peers.first { $0.node == node }.map { ObservedWatermark(start: $0.start, life: $0.life) }
    }

    func shards(of node: NodeID) -> ShardWatermarks? { peers.first { $0.node == node }?.shards }

    /// Records a watermark from the node itself.
    ///
    /// Returns true if `start` is new.
    ///
    /// Of another incarnation only the start is recorded, so that the node can be told that it is refused.
    @discardableResult
    mutating func learn(_ life: DiskWatermark, of node: NodeID, start: UInt64? = nil) -> Bool {
        guard life.isKnown else { return false }
        guard let index = peers.firstIndex(where: { $0.node == node }) else {
            peers.append(Peer(node, start: start ?? 0, life: life))
            return start != nil
        }
        if peers[index].life.incarnation == life.incarnation {
            peers[index].life.batch = max(peers[index].life.batch, life.batch)
        }
        guard let start, start != peers[index].start else { return false }
        peers[index].start = start
        return true
    }

    mutating func learn(_ shards: ShardWatermarks, of node: NodeID) {
        learn(DiskWatermark(incarnation: shards.incarnation, batch: 0), of: node)
        guard let index = peers.firstIndex(where: { $0.node == node }),
            peers[index].life.incarnation == shards.incarnation
        else { return }
        peers[index].shards.raise(to: shards.batches)
    }

    /// Records watermarks from the metadata, whose incarnation overrides any that was seen first.
    mutating func register(_ life: DiskWatermark, shardBatches: [UInt64], of node: NodeID) {
        guard life.isKnown else { return }
        if let index = peers.firstIndex(where: { $0.node == node }),
            peers[index].life.incarnation != life.incarnation
        {
            peers[index] = Peer(node, start: peers[index].start, life: life)
        }
        learn(life, of: node)
        learn(ShardWatermarks(incarnation: life.incarnation, batches: shardBatches), of: node)
    }
}
