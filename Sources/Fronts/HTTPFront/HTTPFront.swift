internal import HTTPTypes
internal import Hummingbird
internal import HummingbirdCore
public import Logging
public import NIOCore
internal import NIOHTTP1
internal import Synchronization

/// Serves a node's HTTP port with Hummingbird.
///
/// The node accepts the connections, so this port shares the connection limit, TLS reloading and accept
/// backoff of the other ports. Each connection then runs in its own task, off the shards' threads.
/// The owner must call `shutdown()` before it stops the event loops.
public final class HTTPFront: Sendable {
    private typealias Connection = EventLoopFuture<HTTP1Channel.Value>

    private let http: HTTP1Channel
    private let limits: HTTPLimits
    private let logger: Logger
    private let accepted: AsyncStream<Connection>.Continuation
    private let server: Task<Void, Never>
    private let channels = Mutex([ObjectIdentifier: any Channel]())

    public init(probes: some NodeProbes, limits: HTTPLimits = HTTPLimits(), logger: Logger) {
        let http = Self.channel(for: Routes.router(probes: probes), limits: limits, logger: logger)
        let (connections, accepted) = AsyncStream.makeStream(of: Connection.self)
        self.http = http
        self.limits = limits
        self.logger = logger
        self.accepted = accepted
        server = Task {
            await withDiscardingTaskGroup { group in
                for await connection in connections {
                    group.addTask {
                        guard let value = try? await connection.get() else { return }
                        await http.handle(value: value, logger: logger)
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
    public func accept(_ channel: any Channel) throws {
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandlers(
            IdleStateHandler(allTimeout: limits.idleTimeout),
            ConnectionCloseHandler(limits: limits)
        )
        let connection = http.setup(channel: channel, logger: logger)
        // Hummingbird's writer traps if it is released unused, so it is handed over before any throw.
        accepted.yield(connection)
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        let validator = RequestValidationHandler()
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

    private static func channel(
        for router: Router<BasicRequestContext>,
        limits: HTTPLimits,
        logger: Logger
    ) -> HTTP1Channel {
        let responder = router.buildResponder()
        let decoder = HTTP1Channel.Configuration.DecoderConfiguration(
            maxHeaderFieldSize: limits.headBytes,
            maxHeaderListSize: limits.headBytes
        )
        return HTTP1Channel(
            responder: { (request, writer: consuming ResponseWriter, channel) in
                let context = BasicRequestContext(source: .init(channel: channel, logger: logger))
                var response = try await responder.respond(to: request, context: context)
                if request.method == .head { response = response.createHeadResponse() }
                try await writer.write(response: response.head, body: response.body)
            },
            configuration: .init(httpDecoderConfiguration: decoder)
        )
    }
}
