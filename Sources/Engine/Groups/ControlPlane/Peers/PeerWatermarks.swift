internal import MartletModel
internal import MartletPeerWire

/// The highest watermarks that this node has seen of each other node's journals.
struct PeerWatermarks {
    private struct Peer {
        let node: NodeID

        /// The random number of the peer's latest start; zero if only the metadata told of the peer.
        var start: UInt64 = 0
        var watermark: DiskWatermark
        var shards: ShardWatermarks

        init(_ node: NodeID, start: UInt64, watermark: DiskWatermark) {
            self.node = node
            self.start = start
            self.watermark = watermark
            shards = ShardWatermarks(incarnation: watermark.incarnation)
        }
    }

    private var peers: [Peer] = []

    func heard(of node: NodeID) -> ObservedWatermark? {
        peers.first { $0.node == node }.map {
            ObservedWatermark(start: $0.start, watermark: $0.watermark)
        }
    }

    func shards(of node: NodeID) -> ShardWatermarks? { peers.first { $0.node == node }?.shards }

    /// Records a watermark from the node itself.
    ///
    /// Returns true if `start` is new.
    ///
    /// Of another incarnation only the start is recorded, so that the node can be told that it is refused.
    @discardableResult
    mutating func learn(_ watermark: DiskWatermark, of node: NodeID, start: UInt64? = nil) -> Bool {
        guard watermark.isKnown else { return false }
        guard let index = peers.firstIndex(where: { $0.node == node }) else {
            peers.append(Peer(node, start: start ?? 0, watermark: watermark))
            return start != nil
        }
        if peers[index].watermark.incarnation == watermark.incarnation {
            peers[index].watermark.batch = max(peers[index].watermark.batch, watermark.batch)
        }
        guard let start, start != peers[index].start else { return false }
        peers[index].start = start
        return true
    }

    mutating func learn(_ shards: ShardWatermarks, of node: NodeID) {
        learn(DiskWatermark(incarnation: shards.incarnation, batch: 0), of: node)
        guard let index = peers.firstIndex(where: { $0.node == node }),
            peers[index].watermark.incarnation == shards.incarnation
        else { return }
        peers[index].shards.raise(to: shards.batches)
    }

    /// Records watermarks from the metadata, whose incarnation overrides any that was seen first.
    mutating func register(_ watermark: DiskWatermark, shardBatches: [UInt64], of node: NodeID) {
        guard watermark.isKnown else { return }
        if let index = peers.firstIndex(where: { $0.node == node }),
            peers[index].watermark.incarnation != watermark.incarnation
        {
            peers[index] = Peer(node, start: peers[index].start, watermark: watermark)
        }
        learn(watermark, of: node)
        learn(ShardWatermarks(incarnation: watermark.incarnation, batches: shardBatches), of: node)
    }
}
