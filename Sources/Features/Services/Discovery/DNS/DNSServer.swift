internal import MartletController
internal import MartletModel
internal import MartletOperations
public import NIOCore
internal import NIOPosix
internal import Synchronization

/// Serves the catalogue's zone over UDP and TCP.
///
/// The sockets are on a shard's event loop, and the answers are prepared in tasks beside it.
public final class DNSServer: Sendable {
    private struct Job: Sendable {
        let query: DNSQuery
        let answersMax: Int
        let respond: @Sendable (DNSQuery, DNSResponse) -> Void
        let deadline = ContinuousClock.now + DiscoveryLimits.queryWaitTime
    }

    private struct State {
        var queue = QueryQueue<Job>()
        var budget = AmplificationBudget()
        var tasks: [UInt64: Task<Void, Never>] = [:]
        var tasksWithTurn: Set<UInt64> = []
        var lastTask: UInt64 = 0
        var isStopped = false
    }

    private let zone: ServiceZone
    private let holders: QueryHolders
    private let metrics: DiscoveryMetrics
    private let connections = ConnectionPool<String>(limit: DiscoveryLimits.dnsConnectionsMax)
    private let state = Mutex(State())

    init(zone: ServiceZone, holders: QueryHolders, metrics: DiscoveryMetrics) {
        self.zone = zone
        self.holders = holders
        self.metrics = metrics
    }

    /// Opens a UDP socket; closing the channel ends it.
    public func listen(
        on address: NIOCore.SocketAddress,
        loop: any EventLoop
    ) async throws -> any Channel {
        try await DatagramBootstrap(group: loop)
            .channelOption(
                .recvAllocator,
                value: FixedSizeRecvByteBufferAllocator(capacity: DiscoveryLimits.queryBytesMax)
            )
            .channelOption(.maxMessagesPerRead, value: DiscoveryLimits.datagramsPerPoll)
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
        state.withLock { $0.isStopped = true }
        while case let tasks = state.withLock({ $0.tasks.values }), !tasks.isEmpty {
            for task in tasks { task.cancel() }
            for task in tasks { await task.value }
        }
    }

    /// Passes the response to a datagram to `send`, on any thread, unless the datagram is dropped.
    func answer(
        datagram bytes: [UInt8],
        from source: NIOCore.SocketAddress,
        _ send: @escaping @Sendable ([UInt8]) -> Void
    ) {
        _ = start(bytes, answersMax: ServiceZone.datagramAnswersMax) { [self] query, response in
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
        start(bytes) { [self] query, response in
            metrics.noteResponse(response.code, transport: "tcp", isTruncated: false)
            send(response.streamMessage(for: query).bytes)
        }
    }

    func noteDropped() { metrics.noteDropped() }

    private func start(
        _ bytes: [UInt8],
        answersMax: Int = .max,
        _ respond: @escaping @Sendable (DNSQuery, DNSResponse) -> Void
    ) -> Bool {
        let isAccepted = DNSQuery(decoding: ByteSlice(bytes)).map { query in
            let holder = holders.holder(ofTenant: zone.tenant(of: query))
            let job = Job(query: query, answersMax: answersMax, respond: respond)
            return state.withLock { state in
                guard !state.isStopped, state.queue.append(job, for: holder) else { return false }
                startNext(of: holder, &state)
                return true
            }
        }
        if isAccepted != true { metrics.noteDropped() }
        return isAccepted == true
    }

    private func startNext(of holder: BudgetHolder, _ state: inout State) {
        guard let job = state.queue.beginTurn(of: holder) else { return }
        state.lastTask += 1
        let id = state.lastTask
        let isLate = state.isStopped || ContinuousClock.now > job.deadline
        state.tasksWithTurn.insert(id)
        state.tasks[id] = Task {
            var response = DNSResponse(.serverFailure)
            if !isLate {
                response = await zone.response(to: job.query, answersMax: job.answersMax) {
                    endTurn(id, of: holder)
                }
            }
            job.respond(job.query, response)
            endTurn(id, of: holder)
            self.state.withLock {
                $0.tasks[id] = nil
                $0.queue.finish(for: holder)
            }
        }
    }

    private func endTurn(_ task: UInt64, of holder: BudgetHolder) {
        state.withLock { state in
            guard state.tasksWithTurn.remove(task) != nil else { return }
            state.queue.endTurn(of: holder)
            startNext(of: holder, &state)
        }
    }

    private func spend(_ byteCount: Int, on source: NIOCore.SocketAddress) -> Bool {
        guard byteCount > 0 else { return true }
        guard let address = source.ipAddress.flatMap(IPAddress.init) else { return false }
        let second = NIODeadline.now().uptimeNanoseconds / 1_000_000_000
        return state.withLock { $0.budget.spend(byteCount, on: address, inSecond: second) }
    }
}
