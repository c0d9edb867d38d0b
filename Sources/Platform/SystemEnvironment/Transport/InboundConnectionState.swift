internal import MartletModel
internal import MartletPeerWire
internal import NIOCore
internal import NIOSSL
internal import Synchronization

/// What all accepted connections of a transport share.
final class InboundConnectionState: Sendable {
    let cluster: ClusterID
    let formerClusters: [ClusterID]
    let own: NodeID
    let advertisedHost: String?
    let timings: PeerTimings
    let deliver: @Sendable (NodeID, ByteSlice, _ lane: Int) -> Void
    let roster: (@Sendable () -> EventLoopFuture<(MemberRoster, String)?>)?
    let tls: PeerTLS?

    /// Indexed by lane.
    let loops: [any EventLoop]
    private let lanesByToken = Mutex<[UInt64: AcceptedLanes]>([:])
    private let connectionsMax: Int
    private let hasClusterToken: Bool
    private let directory: Mutex<Directory>
    private let tell: @Sendable (PeerEvent) -> Void
    private let open = Mutex(OpenConnections())
    private let refusals = Mutex(RecentRefusals())
    private let examined = Mutex(RecentRefusals())
    private let knownDirectories = Mutex<ClusterDirectories?>(nil)
    private let helloHandlers = Mutex<[NodeID: @Sendable () -> Void]>([:])

    let acceptsEarlierReleases = Atomic(true)

    /// The protocol versions that this node speaks at present.
    var versions: ClosedRange<UInt16> {
        acceptsEarlierReleases.load(ordering: .relaxed)
            ? PeerHello.spokenVersions : PeerHello.versionsOfThisRelease
    }

    /// Without them, peers are known by their IDs alone.
    var directories: ClusterDirectories? {
        get { knownDirectories.withLock { $0 } }
        set { knownDirectories.withLock { $0 = newValue } }
    }

    init(
        _ settings: PeerTransportSettings,
        loops: [any EventLoop],
        deliver: @escaping @Sendable (NodeID, ByteSlice, _ lane: Int) -> Void,
        tell: @escaping @Sendable (PeerEvent) -> Void
    ) {
        cluster = settings.cluster
        formerClusters = settings.formerClusters
        own = settings.own
        advertisedHost = settings.advertisedHost
        hasClusterToken = settings.hasClusterToken
        timings = settings.timings
        roster = settings.roster
        tls = settings.tls
        connectionsMax = settings.connectionsMax
        directory = Mutex(Directory(peers: settings.peers.filter { $0.node != settings.own }))
        self.loops = loops
        self.deliver = deliver
        self.tell = tell
    }

    /// Who is let in, and who was once.
    private struct Directory {
        var peers: [PeerAddress]
        var removed: Set<NodeID> = []
    }

    /// Calls `handler` when the peer next connects to this node, in place of an earlier handler.
    func onNextHello(from node: NodeID, _ handler: @escaping @Sendable () -> Void) {
        helloHandlers.withLock { $0[node] = handler }
    }

    func noteHello(from node: NodeID) {
        let handler = helloHandlers.withLock { $0.removeValue(forKey: node) }
        handler?()
    }

    func verdict(on node: NodeID) -> PeerHello.Verdict {
        directory.withLock {
            if $0.peers.contains(where: { $0.node == node }) { return .welcome }
            return $0.removed.contains(node) ? .removed : .unknown
        }
    }

    /// Whether to read the first heartbeat of a node that would be rejected, which may be a former peer.
    ///
    /// Its cluster ID may differ, because a restored or forced cluster's does not follow from the settings.
    func shouldExamine(_ hello: PeerHello) -> Bool {
        guard directories?.examinesUnknownNodes == true, hello.target == own, hello.source != own,
            hello.versions.overlaps(PeerHello.spokenVersions),
            hello.cluster == cluster ? verdict(on: hello.source) == .unknown : !hasClusterToken
        else { return false }
        return !examined.withLock { $0.isRecent(hello.source.hex, at: .now()) }
    }

    /// Ends the examination of a node, whose next connections get the usual answer.
    func finishExamining(_ node: NodeID, heartbeat: NodeHeartbeat?) {
        if let heartbeat, let fact = directories?.recognition(in: heartbeat, from: node) {
            tell(fact)
        }
        _ = examined.withLock { $0.isNews(node.hex, at: .now()) }
    }

    /// The host name or IP address at which this node dials the peer.
    func host(of node: NodeID) -> String? {
        directory.withLock { $0.peers.first { $0.node == node }?.host }
    }

    var hosts: [String] { directory.withLock { $0.peers.map(\.host) } }

    /// Others are let in from now on; the connections of those who are not any more are closed.
    func admitOnly(_ peers: [PeerAddress], removed: Set<NodeID>) {
        let former = directory.withLock { directory in
            let former = Set(directory.peers.map(\.node)).subtracting(peers.map(\.node))
            directory = Directory(peers: peers, removed: removed)
            return former
        }
        for channel in open.withLock({ $0.connections(of: former) }) { channel.close(promise: nil) }
    }

    /// Tells why a connection was closed, unless it was told lately.
    func refused(_ reason: String, from source: SocketAddress?) {
        guard refusals.withLock({ $0.isNews(reason, at: .now()) }) else { return }
        tell(.refused("connection from \(source?.ipAddress ?? "an unknown address"): \(reason)"))
    }

    /// The lanes for each peer and direction; all beyond the first take half of the connection limit at most.
    var laneCount: Int {
        min(loops.count, 1 + connectionsMax / 4 / max(1, directory.withLock { $0.peers.count }))
    }

    /// Accepts further lanes for as long as `channel` is open; nil if this node has only one.
    func offerLanes(to node: NodeID, on channel: any Channel) -> AcceptedLanes? {
        guard case let count = laneCount, count > 1 else { return nil }
        let lanes = AcceptedLanes(count: count, of: node, on: channel.eventLoop)
        lanesByToken.withLock { $0[lanes.offer.token] = lanes }
        channel.closeFuture.whenComplete { _ in
            self.lanesByToken.withLock { $0[lanes.offer.token] = nil }
            lanes.close()
        }
        return lanes
    }

    func lanes(for token: UInt64) -> AcceptedLanes? { lanesByToken.withLock { $0[token] } }

    /// Sets up a connection that the listener has accepted, or that has moved to its lane's loop.
    func accept(_ channel: any Channel, as lane: PeerReceiver.Lane? = nil) throws {
        guard admit(channel) else {
            refused("too many connections on the peer port", from: channel.remoteAddress)
            throw TooManyConnections()
        }
        let pipeline = channel.pipeline.syncOperations
        let receiver = PeerReceiver(self, lane: lane)
        if lane == nil, loops.count > 1 {
            try pipeline.addHandler(LaneDetector(self, before: receiver))
        }
        if let tls, let plaintext = tls.plaintext {
            try plaintext.detect(on: channel, service: "peer") { usesTLS in
                if usesTLS { try receiver.secure(channel, with: tls) }
            }
        }
        try pipeline.addHandler(receiver)
        if let tls, tls.plaintext == nil { try receiver.secure(channel, with: tls) }
    }

    /// Remembers the connection until it is closed; false if there are too many.
    private func admit(_ channel: any Channel) -> Bool {
        guard open.withLock({ $0.insert(channel, limit: connectionsMax) }) else { return false }
        channel.closeFuture.whenComplete { _ in self.open.withLock { $0.remove(channel) } }
        return true
    }

    /// A connection has said whose it is; a peer's oldest is closed if it has too many.
    func assign(_ channel: any Channel, to node: NodeID) {
        open.withLock { $0.assign(channel, to: node) }?.close(promise: nil)
        // A removal since the verdict has not found this connection.
        if verdict(on: node) != .welcome { channel.close(promise: nil) }
    }

    /// Closes all connections, and admits no more.
    func stop() -> [EventLoopFuture<Void>] {
        let channels = open.withLock { $0.stop() }
        for channel in channels { channel.close(promise: nil) }
        return channels.map(\.closeFuture)
    }
}

/// Accepted connections, for the limit and for stopping.
struct OpenConnections {
    private var channels: [ObjectIdentifier: any Channel] = [:]

    /// Each peer's, the oldest first.
    private var ofPeers: [NodeID: [ObjectIdentifier]] = [:]
    private var isStopped = false

    mutating func insert(_ channel: any Channel, limit: Int) -> Bool {
        guard !isStopped, channels.count < limit else { return false }
        channels[ObjectIdentifier(channel)] = channel
        return true
    }

    /// The connection that is to be closed instead, if any.
    mutating func assign(_ channel: any Channel, to node: NodeID) -> (any Channel)? {
        let open = ofPeers[node, default: []].filter { channels[$0] != nil }
        ofPeers[node] = open + [ObjectIdentifier(channel)]
        guard open.count >= TransportLimits.connectionsPerPeerMax, let oldest = open.first else {
            return nil
        }
        return channels[oldest]
    }

    func connections(of nodes: Set<NodeID>) -> [any Channel] {
        nodes.flatMap { ofPeers[$0, default: []].compactMap { channels[$0] } }
    }

    mutating func remove(_ channel: any Channel) { channels[ObjectIdentifier(channel)] = nil }

    mutating func stop() -> [any Channel] {
        isStopped = true
        return Array(channels.values)
    }
}

/// Which refusals were told lately.
struct RecentRefusals {
    private var toldAt: [String: NIODeadline] = [:]

    func isRecent(_ reason: String, at now: NIODeadline) -> Bool {
        toldAt[reason].map { now - $0 < .seconds(TransportLimits.refusalRepeatSeconds) } ?? false
    }

    mutating func isNews(_ reason: String, at now: NIODeadline) -> Bool {
        guard !isRecent(reason, at: now) else { return false }
        if toldAt.count >= TransportLimits.rememberedRefusalsMax { toldAt = [:] }
        toldAt[reason] = now
        return true
    }
}
