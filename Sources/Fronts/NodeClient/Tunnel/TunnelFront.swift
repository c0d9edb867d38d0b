internal import MartletBytes
internal import MartletEnvironment
public import MartletGroups
public import MartletKafkaFront
public import MartletModel
public import MartletSessions

/// Carries the Kafka connections of in-process clients to other nodes, over the peer connections.
///
/// A partition's leader or a group's coordinator is usually another node. Its advertised address may be
/// unreachable from here, and the caller may have no credential that could be sent to it. Only the home
/// shard's instance does anything.
public final class TunnelFront: ProtocolFront {
    /// The tunnels in both directions; it is well above what the admin API's own limit allows one node.
    private static let tunnelsMax = 4_096

    /// How long a tunnel may stall, if the peer is known to be away and otherwise.
    private static let absentNanoseconds = 2 * ReliableStream.heartbeatNanoseconds
    private static let stalledNanoseconds: UInt64 = 10_000_000_000

    private struct Key: Hashable {
        let peer: NodeID
        let id: UInt64
        let isOrigin: Bool
    }

    private final class Tunnel {
        let end: any TunnelEnd
        var stream: ReliableStream

        init(_ end: any TunnelEnd, at now: Instant) {
            self.end = end
            stream = ReliableStream(at: now)
        }
    }

    /// The front that serves incoming tunnels; they are rejected until it is set.
    public weak var kafka: KafkaFront?

    private let context: FrontContext
    private let router: Router<TunnelFront>
    private var tunnels: [Key: Tunnel] = [:]
    private var lastID: UInt64
    private var isPumpScheduled = false

    public init(_ context: FrontContext) {
        self.context = context
        router = Router(context.routes)
        // The boot count keeps a note for an earlier process from matching a new tunnel.
        lastID = context.shard.boots << 40
        router.attach(self)
    }

    /// The Kafka front counts the sessions.
    public var connectionCount: Int { 0 }

    public func advance(to now: Instant) {
        for (key, tunnel) in tunnels {
            let limit = isAway(key.peer) ? Self.absentNanoseconds : Self.stalledNanoseconds
            if now >= tunnel.stream.stalledSince + limit { close(key) }
        }
        pump()
    }

    public func deliver(_ effects: ShardEffects) {
        for note in effects.notes where FrontNoteKind(of: note.bytes) == .tunnel {
            guard let decoded = try? TunnelNote(decoding: note.bytes) else { continue }
            let peer = note.node
            // The Kafka front expects input between deliveries, as from a socket.
            router.poster { $0.receive(decoded, from: peer) }
        }
    }

    public func flush() {}

    public func beginShutdown() {}

    /// Returns a session that relays its bytes to `node`, or nil if that is unreachable.
    func open(to node: NodeID, _ header: TunnelHeader) -> (any ProtocolSession)? {
        guard context.host.isConnected(to: node), tunnels.count < Self.tunnelsMax else {
            return nil
        }
        lastID += 1
        let origin = TunnelOrigin(header) { [weak self] in self?.schedulePump() }
        tunnels[Key(peer: node, id: lastID, isOrigin: true)] = Tunnel(origin, at: context.clock.now)
        return origin
    }

    private func isAway(_ node: NodeID) -> Bool {
        context.shard.isDown(node) || !context.host.isConnected(to: node)
    }

    private func receive(_ note: TunnelNote, from peer: NodeID) {
        let key = Key(peer: peer, id: note.id, isOrigin: !note.isFromOrigin)
        guard let segment = note.segment else { return remove(key) }
        guard let tunnel = tunnels[key] ?? accept(key, segment) else { return close(key) }
        do throws(DecodeError) {
            for message in try tunnel.stream.receive(segment, at: context.clock.now) {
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
        tunnels[key] = Tunnel(target, at: context.clock.now)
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
            for segment in tunnel.stream.takeSegments(at: context.clock.now) { send(segment, key) }
        }
    }

    /// If the note is lost, the peer's next segment is rejected or it times out.
    private func close(_ key: Key) {
        send(nil, key)
        remove(key)
    }

    private func remove(_ key: Key) { tunnels.removeValue(forKey: key)?.end.close() }

    private func send(_ segment: ReliableStream.Segment?, _ key: Key) {
        let note = TunnelNote(isFromOrigin: key.isOrigin, id: key.id, segment: segment)
        context.shard.send(note.encoded, to: key.peer)
        context.host.requestTurn()
    }
}
