internal import MartletBytes
public import MartletGroups
public import MartletKafkaFront
public import MartletModel
public import MartletNodeClient
public import MartletSessions

/// Carries the Kafka connections of in-process clients to other nodes, over the peer connections.
///
/// A partition's leader or a group's coordinator is usually another node. Its advertised address may be
/// unreachable from here, and the caller may have no credential that could be sent to it. Only the home
/// shard's instance does anything.
public final class TunnelFront: ProtocolFront {
    /// The tunnels in both directions; it is well above what the admin API's own limit allows one node.
    private static let tunnelsMax = 4_096

    /// How long a tunnel may stall, unless the peer is known to be away.
    private static let stalledNanoseconds: UInt64 = 10_000_000_000

    private struct Key: Hashable {
        let peer: NodeID
        let id: UInt64
        let isOrigin: Bool

        func note(_ segment: ReliableStream.Segment?) -> TunnelMessage {
            TunnelMessage(isFromOrigin: isOrigin, id: id, segment: segment)
        }
    }

    private typealias Tunnel = (end: any TunnelEnd, stream: PeerStream)

    /// The front that serves incoming tunnels; they are rejected until it is set.
    public weak var kafka: KafkaFront?

    private let context: FrontContext
    private let router: Router<TunnelFront>
    private var tunnels: [Key: Tunnel] = [:]
    private var isPumpScheduled = false

    public init(_ context: FrontContext) {
        self.context = context
        router = Router(context.routes)
        router.attach(self)
        context.peers.handle(TunnelMessage.self) { [post = router.poster] note, peer in
            // The Kafka front expects input between deliveries, as from a socket.
            post { $0.receive(note, from: peer) }
        }
    }

    /// The Kafka front counts the sessions.
    public var connectionCount: Int { 0 }

    public func advance(to now: Instant) {
        for (key, tunnel) in tunnels
        where tunnel.stream.hasStalled(for: Self.stalledNanoseconds, isPeerAway: isAway(key.peer)) {
            close(key)
        }
        pump()
    }

    public func deliver(_ effects: ShardEffects) {}

    public func flush() {}

    public func beginShutdown() {}

    /// Returns a Kafka session at `node`, which may be this one, or nil if that is unreachable.
    public func session(
        at node: NodeID,
        for caller: InternalCaller,
        listener: KafkaListener
    ) -> (any ProtocolSession)? {
        if node == context.shard.node {
            return kafka.map { caller.kafkaSession(on: $0, listener: listener) }
        }
        guard context.host.isConnected(to: node), tunnels.count < Self.tunnelsMax else {
            return nil
        }
        let header = TunnelHeader(caller: caller, listener: listener)
        let origin = TunnelOrigin(header) { [weak self] in self?.schedulePump() }
        add(origin, as: Key(peer: node, id: context.peers.pending.makeID(), isOrigin: true))
        return origin
    }

    private func isAway(_ node: NodeID) -> Bool {
        context.shard.isDown(node) || !context.host.isConnected(to: node)
    }

    private func receive(_ note: TunnelMessage, from peer: NodeID) {
        let key = Key(peer: peer, id: note.id, isOrigin: !note.isFromOrigin)
        guard let segment = note.segment else { return remove(key) }
        guard let tunnel = tunnels[key] ?? accept(key, segment) else { return close(key) }
        do throws(DecodeError) {
            for message in try tunnel.stream.receive(segment) {
                try tunnel.end.deliver(message)
            }
            schedulePump()
        } catch {
            close(key)
        }
    }

    /// A segment that acknowledges anything belongs to a tunnel that has ended here.
    private func accept(_ key: Key, _ segment: ReliableStream.Segment) -> Tunnel? {
        guard !key.isOrigin, segment.acknowledged == 0, tunnels.count < Self.tunnelsMax, let kafka
        else { return nil }
        let target = TunnelTarget(kafka) { [weak self] in self?.schedulePump() }
        add(target, as: key)
        return tunnels[key]
    }

    private func schedulePump() {
        guard !isPumpScheduled else { return }
        isPumpScheduled = true
        router.poster {
            $0.isPumpScheduled = false
            $0.pump()
        }
    }

    /// Transmits what the ends have produced, as far as the streams' windows allow.
    private func pump() {
        for (key, tunnel) in tunnels {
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

    /// If the note is lost, the peer's next segment is rejected or it times out.
    private func close(_ key: Key) {
        context.peers.send(key.note(nil), to: key.peer)
        remove(key)
    }

    private func add(_ end: any TunnelEnd, as key: Key) {
        tunnels[key] = (end, PeerStream(to: key.peer, over: context.peers) { key.note($0) })
    }

    private func remove(_ key: Key) {
        guard let tunnel = tunnels.removeValue(forKey: key) else { return }
        tunnel.stream.close()
        tunnel.end.close()
    }
}
