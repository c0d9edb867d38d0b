internal import Glibc
internal import MartletHost
internal import MartletModel
internal import MartletPeerWire
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Synchronization

/// The dialling side: keeps a connection to one peer and sends this node's frames on it.
///
/// While it is connected, the link of lane 0 has a link for each further lane that the peer offers.
final class PeerLink: Sendable {
    let peer: PeerAddress
    private let settings: PeerTransportSettings
    private let office: InboundConnectionState
    private let loop: any EventLoop
    private let tell: @Sendable (PeerEvent) -> Void
    private let queue = Mutex(FrameQueue())
    private let state: NIOLoopBoundBox<State>

    /// How a further lane opens, and the IP address that lane 0 has reached; nil on lane 0.
    private let lane: (preface: LanePreface, host: String)?
    private let otherLanes = Mutex<[PeerLink]>([])
    private let lastFailure = Mutex<String?>(nil)

    /// On the link's loop only.
    private struct State {
        /// The connection, once the peer has answered the hello.
        var channel: (any Channel)?

        /// The connection of which that is not known yet.
        var dialled: (any Channel)?

        /// Why the attempt with TLS failed, while the one in plain text that follows it lasts.
        var tlsFailure: String?

        var pause: TimeAmount
        var isStopped = false
        var isFlushing = false

        /// When the last connection was opened, and how many refusals after it may still be reported.
        var openedAt = NIODeadline.distantPast
        var refusalsToReport = 0
    }

    init(
        to peer: PeerAddress,
        from settings: PeerTransportSettings,
        office: InboundConnectionState,
        lane: (preface: LanePreface, host: String)? = nil,
        tell: @escaping @Sendable (PeerEvent) -> Void
    ) {
        self.peer = peer
        self.settings = settings
        self.office = office
        self.lane = lane
        loop = office.loops[Int(lane?.preface.lane ?? 0)]
        self.tell = tell
        state = NIOLoopBoundBox.makeBoxSendingValue(
            State(pause: settings.timings.redialMin),
            eventLoop: loop
        )
    }

    var droppedCount: UInt64 {
        otherLanes.withLock {
            $0.reduce(queue.withLock { $0.droppedCount }) { $0 + $1.droppedCount }
        }
    }

    /// Why the last attempt to connect failed; nil if it succeeded.
    var failure: String? { lastFailure.withLock { $0 } }

    var versions: ClosedRange<UInt16> { office.versions }

    /// The TLS of the current attempt or connection.
    private var tls: PeerTLS? { state.value.tlsFailure == nil ? settings.tls : nil }

    func start() { loop.execute { self.dial() } }

    func stop() -> EventLoopFuture<Void> {
        loop.flatSubmit {
            self.state.value.isStopped = true
            self.queue.withLock { $0.close() }
            guard let channel = self.state.value.dialled else {
                return self.loop.makeSucceededVoidFuture()
            }
            channel.close(promise: nil)
            return channel.closeFuture
        }
    }

    /// Queues the frame; the loop is woken for the first of a batch only.
    func send(_ frame: ByteSlices) {
        guard queue.withLock({ $0.append(frame) }) else { return }
        loop.execute { self.flush() }
    }

    /// Sends a shard's frame on its lane, or on lane 0 while that is broken.
    func send(_ frame: ByteSlices, from shard: ShardID) {
        let link = otherLanes.withLock { links -> PeerLink? in
            let lane = shard.number % (links.count + 1)
            return lane > 0 ? links[lane - 1] : nil
        }
        guard let link, let mustWake = link.queue.withLock({ $0.isOpen ? $0.append(frame) : nil })
        else { return send(frame) }
        if mustWake { link.loop.execute { link.flush() } }
    }

    /// A lane queues frames during its first handshake, because a later change of lanes would reorder them.
    private func openLanes(_ offer: LaneOffer, at host: String) {
        var settings = settings
        settings.tls = tls
        let links = stride(from: 1, to: min(Int(offer.count), office.laneCount), by: 1).map {
            let preface = LanePreface(lane: UInt8($0), token: offer.token)
            return PeerLink(to: peer, from: settings, office: office, lane: (preface, host)) { _ in
            }
        }
        for link in links {
            link.queue.withLock { $0.open() }
            link.start()
        }
        otherLanes.withLock { $0 = links }
    }

    private func closeLanes() {
        otherLanes.withLock { links in
            for link in exchange(&links, with: []) {
                let count = link.droppedCount
                queue.withLock { $0.noteDropped(count) }
                _ = link.stop()
            }
        }
    }

    /// Resolves the peer's name before the connect timeout starts.
    ///
    /// A slow answer is therefore still used, and a link never has more than one lookup in flight.
    private func dial() {
        guard !state.value.isStopped else { return }
        let lookup = HostLookup(host: lane?.host ?? peer.host, port: peer.port, on: loop)
        lookup.addresses.flatMap { _ in self.connect(lookup) }
            .whenFailure { error in
                self.queue.withLock { $0.close() }
                self.state.value.tlsFailure = nil
                self.complain("cannot be reached: \(NetworkErrorText.sentence(of: error))")
                self.reportIfRefused(error)
                self.redial()
            }
    }

    private func reportIfRefused(_ error: any Error) {
        let attempts = (error as? NIOConnectionError)?.connectionErrors.map(\.error) ?? [error]
        guard !state.value.isStopped, state.value.refusalsToReport > 0,
            attempts.contains(where: { ($0 as? IOError)?.errnoCode == ECONNREFUSED })
        else { return }
        state.value.refusalsToReport -= 1
        tell(.portClosed(at: peer.node))
    }

    private func connect(_ lookup: HostLookup) -> EventLoopFuture<any Channel> {
        let watermark = ChannelOptions.Types.WriteBufferWaterMark(
            low: TransportLimits.writtenBytesMax / 2,
            high: TransportLimits.writtenBytesMax
        )
        return ClientBootstrap(group: loop)
            .resolver(lookup)
            .connectTimeout(settings.timings.hello)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.writeBufferWaterMark, value: watermark)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try self.prepare(channel) }
            }
            .connect(host: peer.host, port: peer.port)
    }

    private func prepare(_ channel: any Channel) throws {
        try Keepalive.enable(on: channel)
        channel.stopPacing(ifLoopback: try? SocketAddress(ipAddress: peer.host, port: peer.port))
        if let lane {
            try channel.pipeline.syncOperations.addHandler(FirstBytes(sent: lane.preface.encoded))
        }
        let session = try tls?.diallingHandler(hostname: peer.hostname)
        if let session { try channel.pipeline.syncOperations.addHandler(session) }
        let hello = PeerHello(
            versions: versions,
            cluster: settings.cluster,
            source: settings.own,
            target: peer.node
        )
        let greeter = OutboundHandshakeHandler(hello: hello, link: self, timings: settings.timings)
        {
            self.settings.tls?.mismatch(of: session?.peerCertificate, with: hello.target)
        }
        try channel.pipeline.syncOperations.addHandler(greeter)
    }

    private func redial() {
        guard !state.value.isStopped else { return }
        let pause = state.value.pause
        state.value.pause = settings.timings.next(after: pause)
        let backoff = loop.makePromise(of: Void.self)
        backoff.futureResult.whenSuccess { self.dial() }
        loop.scheduleTask(in: PeerTimings.jittered(pause)) {}.futureResult.cascade(to: backoff)
        guard lane == nil else { return }
        // A wiped peer waits only an election timeout for this node's objection (docs/design/membership.md).
        office.onNextHello(from: peer.node) { [loop, shortest = settings.timings.redialMin] in
            loop.scheduleTask(in: shortest) { backoff.succeed() }
        }
    }

    /// Says why there is no connection, once for each reason in a row.
    private func complain(_ reason: String) {
        guard !state.value.isStopped, failure != reason else { return }
        lastFailure.withLock { $0 = reason }
        tell(.refused("node \(peer.node.hex) at \(peer.host):\(peer.port): \(reason)"))
    }
}

/// What the connection's handler tells its link, on the link's loop.
extension PeerLink {
    func dialled(_ channel: any Channel) {
        state.value.dialled = channel
        if state.value.isStopped { channel.close(promise: nil) }
    }

    /// The peer has answered the hello: frames may go.
    func opened(_ channel: any Channel, offer: LaneOffer?) {
        if lane == nil, let offer, let host = channel.remoteAddress?.ipAddress {
            openLanes(offer, at: host)
        }
        if let reason = state.value.tlsFailure {
            complain("using plain text, because TLS failed: \(reason)")
        }
        state.value.channel = channel
        state.value.pause = settings.timings.redialMin
        lastFailure.withLock { $0 = nil }
        state.value.openedAt = .now()
        state.value.refusalsToReport = TransportLimits.refusalsReportedMax
        queue.withLock { $0.open() }
        tell(.connected(to: peer.node))
        flush()
    }

    /// Returns false if the verdict is another cluster's; older versions do not name their `directory`.
    func acceptRemoval(by node: NodeID, in directory: Incarnation?) -> Bool {
        if let directory, office.directories?.trustsVerdict(of: node, in: directory) == false {
            return false
        }
        tell(.removed(by: node))
        return true
    }

    func pinged(_ roundTrip: TimeAmount) {
        tell(.roundTrip(to: peer.node, UInt64(max(0, roundTrip.nanoseconds))))
    }

    func closed(_ reason: String) {
        let wasOpen = state.value.channel != nil
        let tlsFailure = state.value.tlsFailure.take()
        state.value.channel = nil
        state.value.dialled = nil
        queue.withLock { $0.close() }
        closeLanes()
        if wasOpen {
            tell(.disconnected(from: peer.node, reason))
            // A failover waits for the outcome. Only a peer that keeps closing connections needs a pause.
            if .now() - state.value.openedAt > settings.timings.redialMax { return dial() }
        } else if let tlsFailure {
            complain("\(tlsFailure); in plain text: \(reason)")
        } else if lane == nil, settings.tls?.plaintext != nil {
            state.value.tlsFailure = reason
            return dial()
        } else {
            complain(reason)
        }
        redial()
    }

    /// Writes what is queued, as long as the socket takes it; the rest waits for the handler's
    /// word.
    func flush() {
        guard let channel = state.value.channel, !state.value.isFlushing else { return }
        // A flush may make the channel writable again, and its handler call here from within.
        state.value.isFlushing = true
        defer { state.value.isFlushing = false }
        while channel.isWritable {
            let frames = queue.withLock { $0.take(upTo: TransportLimits.bytesPerBufferMax) }
            guard !frames.isEmpty else { return }
            let byteCount = frames.reduce(0) { $0 + 4 + $1.count }
            var buffer = channel.allocator.buffer(capacity: byteCount)
            for frame in frames { buffer.writeFrame(frame) }
            channel.writeAndFlush(buffer, promise: nil)
        }
    }
}
