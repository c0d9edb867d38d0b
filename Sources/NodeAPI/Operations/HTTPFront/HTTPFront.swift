internal import HTTPTypes
internal import Hummingbird
internal import HummingbirdCore
public import Logging
internal import MartletController
public import MartletNodeRuntime
public import NIOCore
internal import NIOHTTP1
internal import Synchronization

/// Serves a node's HTTP port with Hummingbird.
///
/// The node accepts the connections, so this port shares the connection limit, TLS reloading and accept
/// backoff of the other ports. Each connection then runs in its own task on its shard's event loop,
/// which routes leave with `HTTPExchange.offEventLoop` unless their work is brief.
/// The owner must call `shutdown()` before it stops the event loops.
public final class HTTPFront: Sendable {
    private typealias Connection = (http: HTTP1Channel, value: EventLoopFuture<HTTP1Channel.Value>)

    private let responder: RouterResponder<HTTPContext>
    private let limits: HTTPLimits
    private let logger: Logger

    /// For all large bodies and responses.
    private let memory: SharedBudget
    private let ordinary: ConnectionPool<BudgetHolder>
    private let reserve: ConnectionPool<BudgetHolder>
    private let accepted: AsyncStream<Connection>.Continuation
    private let server: Task<Void, Never>
    private let channels = Mutex([ObjectIdentifier: any Channel]())

    public var memoryGauge: MemoryGauge { MemoryGauge(.httpBuffers, memory) }

    public init(
        probes: some NodeProbes,
        services: [any HTTPService] = [],
        limits: HTTPLimits = HTTPLimits(),
        memory: SharedBudget = SharedBudget(limit: 128 << 20),
        logger: Logger
    ) {
        responder = Routes.router(probes: probes, services: services).buildResponder()
        let (connections, accepted) = AsyncStream.makeStream(of: Connection.self)
        self.limits = limits
        self.logger = logger
        self.memory = memory
        ordinary = ConnectionPool(limit: limits.connections)
        reserve = ConnectionPool(limit: limits.reserveConnections)
        self.accepted = accepted
        server = Task {
            await withDiscardingTaskGroup { group in
                for await connection in connections {
                    let executor = EventLoopExecutor(connection.value.eventLoop)
                    group.addTask(executorPreference: executor) {
                        guard let value = try? await connection.value.get() else { return }
                        await connection.http.handle(value: value, logger: logger)
                    }
                }
            }
        }
    }

    /// The number of open connections.
    public var connectionCount: Int { channels.withLock { $0.count } }

    /// Starts serving a connection, on that connection's event loop.
    ///
    /// Any TLS handlers must already be in the pipeline. This method must not be called after
    /// `shutdown()`.
    public func accept(
        _ channel: any Channel,
        from client: HTTPConnection,
        usesReserve: Bool = false
    ) throws {
        let pool = usesReserve ? reserve : ordinary
        pool.add(channel, of: .unauthenticated)
        let unsent = HTTPLimits.unsentBytes
        try channel.syncOptions?.setOption(
            .writeBufferWaterMark,
            value: .init(low: unsent / 2, high: unsent)
        )
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandlers(
            IdleStateHandler(allTimeout: limits.idleTimeout),
            ConnectionCloseHandler(limits: limits)
        )
        let validator = RequestValidationHandler()
        let http = http(for: client, in: pool, weight: validator.weight)
        let connection = http.setup(channel: channel, logger: logger)
        // Hummingbird's writer traps if it is released unused, so it is handed over before any throw.
        accepted.yield((http, connection))
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        try pipeline.addHandler(validator, position: .after(decoder))
        try pipeline.addHandler(
            LineEndingHandler { validator.acceptsRequests },
            position: .before(decoder)
        )
        let key = ObjectIdentifier(channel)
        channels.withLock { $0[key] = channel }
        channel.closeFuture.whenComplete { _ in self.channels.withLock { $0[key] = nil } }
    }

    /// Closes idle connections, gives responses in progress a moment to finish, and waits for all tasks.
    public func shutdown() async {
        accepted.finish()
        for channel in channels.withLock({ Array($0.values) }) {
            channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
        }
        let deadline = Task { [server, limits] in
            try await Task.sleep(for: Duration(limits.shutdownTimeout))
            for channel in channels.withLock({ Array($0.values) }) { channel.close(promise: nil) }
            server.cancel()
        }
        await server.value
        deadline.cancel()
        _ = await deadline.result
    }

    private func http(
        for client: HTTPConnection,
        in pool: ConnectionPool<BudgetHolder>,
        weight: RequestWeight
    ) -> HTTP1Channel {
        let decoder = HTTP1Channel.Configuration.DecoderConfiguration(
            maxHeaderFieldSize: limits.headBytes,
            maxHeaderListSize: limits.headBytes
        )
        return HTTP1Channel(
            responder: {
                [responder, logger, memory] (request, writer: consuming ResponseWriter, channel) in
                let exchange = HTTPExchange(on: (channel, pool), memory: memory)
                defer { exchange.release() }
                let context = HTTPContext(
                    source: .init(logger: logger, connection: client, exchange: exchange)
                )
                var response = try await exchange.offEventLoop(if: weight.isHeavy) {
                    try await responder.respond(to: request, context: context)
                }
                if request.method == .head { response = response.createHeadResponse() }
                try await writer.write(response: response.head, body: response.body)
                await exchange.waitUntilSent()
            },
            configuration: .init(httpDecoderConfiguration: decoder)
        )
    }
}
