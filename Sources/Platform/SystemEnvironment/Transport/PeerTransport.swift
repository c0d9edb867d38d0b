public import MartletEnvironment
internal import MartletHost
public import MartletModel
public import MartletPeerWire
public import NIOCore
internal import NIOPosix
internal import Synchronization

/// Connections between nodes.
///
/// Each node dials every other and sends its own frames on the connection that it dialled: two
/// connections a pair, each with one direction, and no question of whose it is. Both sides begin
/// with a `PeerHello`; then frames follow, each behind its length in four bytes, little-endian. A
/// length of zero is a ping, which the other side answers with the same; a side that hears nothing
/// for ten seconds closes the connection, and the dialling side dials again.
///
/// If both nodes have several shards, each shard gets such a connection on its own event loop, a *lane*.
///
/// A frame that finds no connection or too long a queue is dropped: whoever sent it repeats what
/// matters. A frame that is damaged, or in another node's name, ends the connection.
public final class PeerTransport: Network, Sendable {
    private let settings: PeerTransportSettings
    private let links = Mutex(Links())
    private let tell: @Sendable (PeerEvent) -> Void
    private let office: InboundConnectionState
    private let listeners = Mutex<[any Channel]>([])

    /// One a peer; they dial once the transport has started.
    private struct Links {
        var ofPeers: [NodeID: PeerLink] = [:]
        var isStarted = false
        var isStopped = false
    }

    /// `deliver` is called on each lane's loop with its frames, in the order in which they were sent;
    /// `tell` with what happens to connections.
    public init(
        _ settings: PeerTransportSettings,
        on loops: [any EventLoop],
        deliver: @escaping @Sendable (NodeID, ByteSlice, _ lane: Int) -> Void,
        tell: @escaping @Sendable (PeerEvent) -> Void
    ) {
        self.settings = settings
        office = InboundConnectionState(settings, loops: loops, deliver: deliver, tell: tell)
        self.tell = tell
        let peers = settings.peers.filter { $0.node != settings.own }
        links.withLock { links in
            for peer in peers { links.ofPeers[peer.node] = link(to: peer) }
        }
    }

    private func link(to peer: PeerAddress) -> PeerLink {
        PeerLink(to: peer, from: settings, office: office, tell: tell)
    }

    /// Makes the transport ignore nodes of another cluster that has the same IDs.
    public func screenPeers(by directories: ClusterDirectories) { office.directories = directories }

    /// Sets whether nodes of earlier releases may be peers; if not, their connections close within a ping.
    public func setAcceptsEarlierReleases(_ accepts: Bool) {
        office.acceptsEarlierReleases.store(accepts, ordering: .relaxed)
    }

    /// These are the peers from now on, at these addresses; the node itself is none, whatever is said.
    ///
    /// Connections to and from others are closed. Of those in `removed` that dial nevertheless, each
    /// is told that it was removed.
    public func connect(to peers: [PeerAddress], removed: [NodeID]) {
        let peers = peers.filter { $0.node != settings.own }
        office.admitOnly(peers, removed: Set(removed))
        let (opened, closed) = links.withLock { links in
            guard !links.isStopped else { return ([PeerLink](), [PeerLink]()) }
            let former = links.ofPeers
            links.ofPeers = [:]
            for peer in peers {
                let known = former[peer.node]
                links.ofPeers[peer.node] = known?.peer == peer ? known : link(to: peer)
            }
            let kept = Set(links.ofPeers.values.map(ObjectIdentifier.init))
            let known = Set(former.values.map(ObjectIdentifier.init))
            let opened = links.ofPeers.values.filter { !known.contains(ObjectIdentifier($0)) }
            return (
                links.isStarted ? opened : [],
                former.values.filter { !kept.contains(ObjectIdentifier($0)) }
            )
        }
        for link in closed { _ = link.stop() }
        for link in opened { link.start() }
    }

    /// Listens and begins to dial; the port that it listens on.
    public func start() async throws -> Int {
        let loop = office.loops[0]
        let bootstrap = ServerBootstrap.connections(
            on: loop,
            receiveBuffer: TransportLimits.receiveBuffer
        ) {
            try self.office.accept($0)
        }
        let channels = try await ListenAddresses(host: settings.host).bind(port: settings.port) {
            try await bootstrap.bind(to: $0).get()
        }
        listeners.withLock { $0 = channels }
        let opened = links.withLock { links in
            links.isStarted = true
            return Array(links.ofPeers.values)
        }
        for link in opened { link.start() }
        return channels.first?.localAddress?.port ?? settings.port
    }

    /// Closes everything for good; the future tells when it is closed.
    @discardableResult
    public func stop() -> EventLoopFuture<Void> {
        let channels = listeners.withLock { $0 }
        for channel in channels { channel.close(promise: nil) }
        let open = links.withLock { links in
            links.isStopped = true
            return Array(links.ofPeers.values)
        }
        let closed = open.map { $0.stop() } + office.stop() + channels.map(\.closeFuture)
        return .andAllComplete(closed, on: office.loops[0])
    }

    public func send(_ frame: ByteSlices, to node: NodeID) { link(of: node)?.send(frame) }

    /// The network of one shard, which sends on that shard's lane.
    public func network(of shard: ShardID) -> any Network {
        shard == .home ? self : ShardNetwork(self, shard)
    }

    private final class ShardNetwork: Network {
        private let transport: PeerTransport
        private let shard: ShardID

        init(_ transport: PeerTransport, _ shard: ShardID) {
            self.transport = transport
            self.shard = shard
        }

        func send(_ frame: ByteSlices, to node: NodeID) {
            transport.link(of: node)?.send(frame, from: shard)
        }
    }

    private func link(of node: NodeID) -> PeerLink? { links.withLock { $0.ofPeers[node] } }

    /// The address that is dialled for the node, and why the last attempt failed; nil if it succeeded.
    public func connectionFailure(of node: NodeID) -> String? {
        guard let link = link(of: node), let failure = link.failure else { return nil }
        return "\(link.peer.host):\(link.peer.port): \(failure)"
    }

    /// Frames that were not sent, as there was no connection or the queue was full.
    public var droppedFrameCount: UInt64 {
        links.withLock { $0.ofPeers.values.reduce(0) { $0 &+ $1.droppedCount } }
    }

    /// The same, of those for one node.
    public func droppedFrameCount(for node: NodeID) -> UInt64 {
        link(of: node)?.droppedCount ?? 0
    }
}

/// Closes the accepted connection.
struct TooManyConnections: Error {}
