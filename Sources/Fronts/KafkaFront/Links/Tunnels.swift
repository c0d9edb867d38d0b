internal import MartletBytes
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Carries features' requests to other nodes, as Kafka frames in reliable streams over the peer connections.
///
/// A partition's leader or a group's coordinator is usually another node. Its advertised address may be
/// unreachable from here, and the caller may have no credential that could be sent to it. Only the home
/// shard's instance does anything.
final class Tunnels {
    /// The tunnels in both directions; it is well above what the admin API's own limit allows one node.
    private static let tunnelsMax = 4_096

    /// How long a tunnel may stall, unless the peer is known to be away.
    private static let stalledNanoseconds: UInt64 = 10_000_000_000

    private struct Key: Hashable, Comparable {
        let peer: NodeID
        let id: UInt64
        let isOrigin: Bool

        private var order: (NodeID, UInt64, Int) { (peer, id, isOrigin ? 0 : 1) }

        static func < (left: Key, right: Key) -> Bool { left.order < right.order }

        func message(_ segment: ReliableStream.Segment?) -> TunnelMessage {
            TunnelMessage(isFromOrigin: isOrigin, id: id, segment: segment)
        }
    }

    private typealias Tunnel = (end: any TunnelEnd, stream: PeerStream)

    private let context: FrontContext
    private let router: ShardRouter
    private var tunnels: [Key: Tunnel] = [:]
    private var isPumpScheduled = false

    init(_ context: FrontContext, router: ShardRouter) {
        self.context = context
        self.router = router
        context.peers.handle(TunnelMessage.self) { [post = router.poster] message, peer in
            // The Kafka front expects input between deliveries, as from a socket.
            post { $0.tunnels.receive(message, from: peer, for: $0) }
        }
    }

    func tick() {
        guard !tunnels.isEmpty else { return }
        for (key, tunnel) in ordered
        where tunnel.stream.hasStalled(for: Self.stalledNanoseconds, isPeerAway: isAway(key.peer)) {
            close(key)
        }
        pump()
    }

    /// Returns nil if the node is unreachable.
    func open(
        to node: NodeID,
        _ header: TunnelHeader,
        answering calls: LinkCalls
    ) -> TunnelOrigin? {
        guard context.host.isConnected(to: node), tunnels.count < Self.tunnelsMax else {
            return nil
        }
        let origin = TunnelOrigin(header, calls: calls) { [weak self] in self?.schedulePump() }
        add(origin, as: Key(peer: node, id: context.peers.pending.makeID(), isOrigin: true))
        return origin
    }

    private var ordered: [(key: Key, value: Tunnel)] {
        tunnels.sorted { $0.key < $1.key }
    }

    private func isAway(_ node: NodeID) -> Bool {
        context.shard.isDown(node) || !context.host.isConnected(to: node)
    }

    private func receive(_ message: TunnelMessage, from peer: NodeID, for front: KafkaFront) {
        let key = Key(peer: peer, id: message.id, isOrigin: !message.isFromOrigin)
        guard let segment = message.segment else { return remove(key) }
        guard let tunnel = tunnels[key] ?? accept(key, segment, front) else { return close(key) }
        do throws(DecodeError) {
            for payload in try tunnel.stream.receive(segment) {
                try tunnel.end.deliver(payload)
            }
            schedulePump()
        } catch {
            close(key)
        }
    }

    /// A segment that acknowledges anything belongs to a tunnel that has ended here.
    private func accept(
        _ key: Key,
        _ segment: ReliableStream.Segment,
        _ front: KafkaFront
    ) -> Tunnel? {
        guard !key.isOrigin, segment.acknowledged == 0, tunnels.count < Self.tunnelsMax
        else { return nil }
        let target = TunnelTarget(front) { [weak self] in self?.schedulePump() }
        add(target, as: key)
        return tunnels[key]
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
        for (key, tunnel) in ordered {
            if tunnel.stream.bufferedBytes < ReliableStream.windowBytes {
                for message in tunnel.end.takeMessages() { tunnel.stream.send(message) }
            }
            if tunnel.end.isFinished, key.isOrigin || tunnel.stream.bufferedBytes == 0 {
                close(key)
                continue
            }
            tunnel.stream.flush()
        }
    }

    /// If the message is lost, the peer's next segment is rejected or it times out.
    private func close(_ key: Key) {
        context.peers.send(key.message(nil), to: key.peer)
        remove(key)
    }

    private func add(_ end: any TunnelEnd, as key: Key) {
        tunnels[key] = (end, PeerStream(to: key.peer, over: context.peers) { key.message($0) })
    }

    private func remove(_ key: Key) {
        guard let tunnel = tunnels.removeValue(forKey: key) else { return }
        tunnel.stream.close()
        tunnel.end.close()
    }
}
