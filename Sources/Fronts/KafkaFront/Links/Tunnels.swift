internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Carries features' requests to other nodes, as Kafka frames in links over the peer connections.
///
/// A partition's leader or a group's coordinator is usually another node. Its advertised address may be
/// unreachable from here, and the caller may have no credential that could be sent to it. Only the home
/// shard's instance does anything.
final class Tunnels {
    /// The tunnels in both directions; it is well above what the admin API's own limit allows one node.
    private static let tunnelsMax = 4_096

    /// How long a tunnel may stall, unless the peer is known to be away.
    private static let stalledNanoseconds: UInt64 = 10_000_000_000

    private let context: FrontContext
    private let router: ShardRouter
    private let links: LinkTable<any TunnelEnd>
    private var isPumpScheduled = false

    init(_ context: FrontContext, router: ShardRouter) {
        self.context = context
        self.router = router
        links = LinkTable(.firstSegment, over: context.peers) { signal, key in
            TunnelMessage(isFromOrigin: key.isOrigin, id: key.id, segment: signal.segment).encoded
        }
        links.linksMax = Self.tunnelsMax
        links.onClose = { link, _ in link.state.close() }
        context.peers.handle(TunnelMessage.self) { [post = router.poster] message, peer in
            // The Kafka front expects input between deliveries, as from a socket.
            post { $0.tunnels.receive(message, from: peer, for: $0) }
        }
    }

    func tick() {
        pump()
        links.tick { link in
            let peer = link.key.peer
            let isAway = context.shard.isDown(peer) || !context.host.isConnected(to: peer)
            return !link.hasStalled(for: Self.stalledNanoseconds, isPeerAway: isAway)
        }
    }

    /// Returns nil if the node is unreachable.
    func open(
        to node: NodeID,
        _ header: TunnelHeader,
        answering calls: LinkCalls
    ) -> TunnelOrigin? {
        guard context.host.isConnected(to: node), !links.isFull else { return nil }
        let origin = TunnelOrigin(header, calls: calls) { [weak self] in self?.schedulePump() }
        links.open(to: node, origin)
        return origin
    }

    private func receive(_ message: TunnelMessage, from peer: NodeID, for front: KafkaFront) {
        let key = LinkKey(peer: peer, id: message.id, isOrigin: !message.isFromOrigin)
        links.receive(LinkSignal(message.segment), on: key) {
            TunnelTarget(front) { [weak self] in self?.schedulePump() }
        } deliver: { payloads, link in
            for payload in payloads { try link.state.deliver(payload) }
            schedulePump()
        }
    }

    private func schedulePump() {
        guard !isPumpScheduled else { return }
        isPumpScheduled = true
        router.poster {
            $0.tunnels.isPumpScheduled = false
            $0.tunnels.pump()
        }
    }

    /// Transmits what the ends have produced, as far as the streams' windows allow.
    private func pump() {
        for link in links.all {
            if link.bufferedBytes < ReliableStream.windowBytes {
                for message in link.state.takeMessages() { link.send(message) }
            }
            if link.state.isFinished, link.key.isOrigin || link.bufferedBytes == 0 {
                links.close(link)
            }
            link.flush()
        }
    }
}
