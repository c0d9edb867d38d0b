internal import MartletHost
package import NIOCore
internal import NIOPosix
package import NIOSSL

extension Endpoint {
    /// How a protocol starts: what to send first, and how to recognize the response.
    package struct Handshake: Sendable {
        /// Empty if the session sends the first bytes itself.
        var greeting: [UInt8] = []

        /// Receives the first `HandshakeHandler.prefixBytes` bytes of the response.
        var accepts: @Sendable ([UInt8]) -> Bool

        /// A server's first frame is SETTINGS, type 4, on stream 0 (RFC 9113, section 3.4).
        package static let http2 = Handshake { $0[3] == 4 && $0.suffix(4) == [0, 0, 0, 0] }

        /// The first reply answers a `PING`, whose argument makes the reply long enough.
        package static let redis = Handshake(greeting: Array("PING martlet\r\n".utf8)) {
            "$-".utf8.contains($0[0])
        }
    }

    /// Connects, in plaintext if `tls` is nil, and waits for the server's first response.
    ///
    /// Cancelling the task abandons the attempt. A task that was cancelled before may still connect,
    /// in order to clean up.
    package func open<Session: ChannelInboundHandler & SendableMetatype>(
        timeoutSeconds: Int64,
        tls: NIOSSLContext?,
        handshake: Handshake,
        on loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next(),
        _ makeSession: @escaping @Sendable () -> Session
    ) async throws(ConnectionFailure) -> (channel: any Channel, session: NIOLoopBound<Session>) {
        let isCancellable = !Task.isCancelled
        let hostname = hostname
        let channel: any Channel
        let handlers: (session: NIOLoopBound<Session>, handshake: NIOLoopBound<HandshakeHandler>)
        do {
            // A host with several addresses gets one channel per attempt, so the handlers are looked
            // up on the channel that connected.
            let made = NIOLoopBoundBox<[ObjectIdentifier: (Session, HandshakeHandler)]?>
                .makeEmptyBox(eventLoop: loop)
            let initialize: @Sendable (any Channel) throws -> Void = { channel in
                try Keepalive.enable(on: channel)
                let pipeline = channel.pipeline.syncOperations
                if let tls {
                    try pipeline.addHandler(
                        NIOSSLClientHandler(context: tls, serverHostname: hostname)
                    )
                }
                let first = HandshakeHandler(timeout: .seconds(timeoutSeconds), handshake)
                let session = makeSession()
                try pipeline.addHandlers(first, session)
                var all = made.value ?? [:]
                all[ObjectIdentifier(channel)] = (session, first)
                made.value = all
            }
            let connecting = ClientBootstrap(group: loop)
                .resolver(HostLookup(host: host, port: port, on: loop))
                .connectTimeout(.seconds(timeoutSeconds))
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try initialize(channel) }
                }
                .connect(host: host, port: port)
            let connected = try await Self.channel(connecting, isCancellable: isCancellable)
            channel = connected
            handlers = try await loop.submit {
                guard let found = made.value?[ObjectIdentifier(connected)] else {
                    throw ChannelError.ioOnClosedChannel
                }
                return (
                    NIOLoopBound(found.0, eventLoop: loop), NIOLoopBound(found.1, eventLoop: loop)
                )
            }.get()
        } catch {
            throw ConnectionFailure(self, ConnectionFailure.Reason(connectError: error))
        }
        let failure = await Self.outcome(of: handlers.handshake, isCancellable: isCancellable)
        guard let failure else { return (channel, handlers.session) }
        channel.close(promise: nil)
        throw ConnectionFailure(self, failure)
    }

    private static func channel(
        _ connecting: EventLoopFuture<any Channel>,
        isCancellable: Bool
    ) async throws -> any Channel {
        guard isCancellable else { return try await connecting.get() }
        // Only the first completion of a promise counts.
        let outcome = connecting.eventLoop.makePromise(of: (any Channel).self)
        connecting.cascade(to: outcome)
        do {
            return try await withTaskCancellationHandler {
                try await outcome.futureResult.get()
            } onCancel: {
                outcome.fail(ConnectionFailure.Reason.cancelled)
            }
        } catch {
            connecting.whenSuccess { $0.close(promise: nil) }
            throw error
        }
    }

    private static func outcome(
        of handshake: NIOLoopBound<HandshakeHandler>,
        isCancellable: Bool
    ) async -> ConnectionFailure.Reason? {
        let loop = handshake.eventLoop
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                loop.execute { handshake.value.wait { continuation.resume(returning: $0) } }
            }
        } onCancel: {
            if isCancellable { loop.execute { handshake.value.finish(.cancelled) } }
        }
    }
}
