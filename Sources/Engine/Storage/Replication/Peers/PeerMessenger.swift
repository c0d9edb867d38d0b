public import MartletModel
public import MartletPeerWire

/// Batches a shard's outgoing peer items into one frame per peer and turn.
public final class PeerMessenger {
    /// Announces how far the shard's journal is durable.
    ///
    /// Every vote and acknowledgement follows the announcement that it depends on in the same frame, so
    /// that the receiver can detect a later rollback of the journal (docs/design/membership.md).
    public struct Watermark {
        let batch: UInt64
        let item: PeerItem

        public init(batch: UInt64, item: PeerItem) {
            self.batch = batch
            self.item = item
        }
    }

    /// Whether the shard takes part in its groups.
    ///
    /// While false, it only sends heartbeats.
    public var isEnabled = true

    public var watermark: Watermark?

    /// Former members, with which nothing is exchanged.
    public var removedNodes: [NodeID] = []

    private let context: ReplicationContext
    private var outboxes: [PeerOutbox] = []

    init(_ context: ReplicationContext) { self.context = context }

    /// The number of peers that this shard has sent anything to.
    var count: Int { outboxes.count }

    var hasPendingItems: Bool { outboxes.contains { !$0.isEmpty } }

    /// Queues an item, which may be lost, duplicated or reordered on the way.
    public func send(_ item: PeerItem, to node: NodeID) {
        guard isEnabled, let index = outbox(for: node) else { return }
        outboxes[index].append(item, after: watermark, to: context.output)
    }

    /// Queues a node heartbeat, whose items stay in one frame.
    ///
    /// It must include the watermark.
    public func sendHeartbeat(_ items: [PeerItem], to node: NodeID) {
        guard let index = outbox(for: node) else { return }
        outboxes[index].append(heartbeat: items, announcing: watermark, to: context.output)
    }

    /// Frees the buffers of nodes that are no longer peers.
    public func retain(_ peers: [NodeID]) { outboxes.removeAll { !peers.contains($0.target) } }

    func flush() {
        for index in outboxes.indices { outboxes[index].flush(to: context.output) }
    }

    private func outbox(for node: NodeID) -> Int? {
        if let index = outboxes.firstIndex(where: { $0.target == node }) { return index }
        guard node != context.node, !removedNodes.contains(node),
            outboxes.count < ReplicationLimits.peersMax
        else { return nil }
        let writer = PeerFrameWriter(
            source: context.node,
            knownChecksum: context.settings.knownChecksum
        )
        outboxes.append(PeerOutbox(target: node, writer: writer))
        return outboxes.count - 1
    }
}

/// The frame that is being built for one peer.
private struct PeerOutbox {
    let target: NodeID
    private var writer: PeerFrameWriter

    /// The watermark that the current frame has announced.
    private var announcedBatch: UInt64?

    init(target: NodeID, writer: PeerFrameWriter) {
        self.target = target
        self.writer = writer
    }

    var isEmpty: Bool { writer.isEmpty }

    mutating func append(
        _ item: PeerItem,
        after watermark: PeerMessenger.Watermark?,
        to output: any ReplicationOutput
    ) {
        if let watermark, announcedBatch.map({ $0 < watermark.batch }) ?? true {
            announcedBatch = watermark.batch
            writer.append(watermark.item)
        }
        writer.append(item)
        if writer.isFull { flush(to: output) }
    }

    mutating func append(
        heartbeat items: [PeerItem],
        announcing watermark: PeerMessenger.Watermark?,
        to output: any ReplicationOutput
    ) {
        announcedBatch = watermark?.batch
        for item in items { writer.append(item) }
        if writer.isFull { flush(to: output) }
    }

    mutating func flush(to output: any ReplicationOutput) {
        announcedBatch = nil
        guard !writer.isEmpty else { return }
        output.send(OutgoingFrame(target: target, bytes: writer.finish()))
    }
}
