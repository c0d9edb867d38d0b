internal import MartletBytes
internal import MartletDNSWire
internal import MartletHTTPFront
public import NIOCore
internal import NIOPosix
internal import Synchronization

/// Serves the catalogue's zone over UDP and TCP.
///
/// The sockets are on a shard's event loop, and the answers are prepared in tasks beside it.
public final class DNSServer: Sendable {
    private struct State {
        var budget = AmplificationBudget()
        var tasks: [UInt64: Task<Void, Never>] = [:]
        var lastTask: UInt64 = 0
        var isStopped = false
    }

    private let zone: ServiceZone
    private let metrics: DiscoveryMetrics
    private let connections = ConnectionPool<String>(limit: Limits.dnsConnectionsMax)
    private let state = Mutex(State())

    init(zone: ServiceZone, metrics: DiscoveryMetrics) {
        self.zone = zone
        self.metrics = metrics
    }

    /// Opens a UDP socket; closing the channel ends it.
    public func listen(on address: SocketAddress, loop: any EventLoop) async throws -> any Channel {
        try await DatagramBootstrap(group: loop)
            .channelOption(
                .recvAllocator,
                value: FixedSizeRecvByteBufferAllocator(capacity: Limits.queryBytesMax)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(DatagramHandler(server: self))
                }
            }
            .bind(to: address).get()
    }

    /// Serves an accepted TCP connection; it must be called on the channel's event loop.
    ///
    /// Connections need no login, so they have a limit of their own below the node's, shared by address.
    public func accept(_ channel: any Channel) throws {
        let host = channel.remoteAddress?.ipAddress ?? ""
        guard connections.nextDisplaced != host else {
            metrics.noteDropped()
            throw ChannelError.ioOnClosedChannel
        }
        connections.add(channel, of: host)
        try channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true)
        try channel.pipeline.syncOperations.addHandler(StreamHandler(server: self))
    }

    /// Ends the queries in progress, which must not outlive the event loops.
    public func stop() async {
        let tasks = state.withLock { state in
            state.isStopped = true
            return state.tasks.values
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    /// Passes the response to a datagram to `send`, on any thread, unless the datagram is dropped.
    func answer(
        datagram bytes: [UInt8],
        from source: SocketAddress,
        _ send: @escaping @Sendable ([UInt8]) -> Void
    ) {
        _ = start(bytes) { [self] query in
            let response = await zone.response(
                to: query,
                answersMax: ServiceZone.datagramAnswersMax
            )
            var message = response.datagram(for: query)
            if !spend(message.bytes.count - bytes.count, on: source) {
                message = response.datagram(for: query, bytesMax: 0)
            }
            metrics.noteResponse(response.code, transport: "udp", isTruncated: message.isTruncated)
            send(message.bytes)
        }
    }

    /// The same for a message from a TCP connection; returns false if it is dropped.
    func answer(message bytes: [UInt8], _ send: @escaping @Sendable ([UInt8]) -> Void) -> Bool {
        start(bytes) { [self] query in
            let response = await zone.response(to: query)
            metrics.noteResponse(response.code, transport: "tcp", isTruncated: false)
            send(response.streamMessage(for: query).bytes)
        }
    }

    func noteDropped() { metrics.noteDropped() }

    private func start(
        _ bytes: [UInt8],
        _ respond: @escaping @Sendable (DNSQuery) async -> Void
    ) -> Bool {
        let query = DNSQuery(decoding: ByteSlice(bytes))
        let isStarted = state.withLock { state in
            guard let query, !state.isStopped, state.tasks.count < Limits.queriesMax else {
                return false
            }
            state.lastTask += 1
            state.tasks[state.lastTask] = Task { [id = state.lastTask] in
                await respond(query)
                self.state.withLock { $0.tasks[id] = nil }
            }
            return true
        }
        if !isStarted { metrics.noteDropped() }
        return isStarted
    }

    private func spend(_ byteCount: Int, on source: SocketAddress) -> Bool {
        guard byteCount > 0 else { return true }
        guard let address = source.ipAddress.flatMap(IPAddress.init) else { return false }
        let second = NIODeadline.now().uptimeNanoseconds / 1_000_000_000
        return state.withLock { $0.budget.spend(byteCount, on: address, inSecond: second) }
    }
}
