internal import MartletSockets
internal import NIOCore
internal import NIOPosix
internal import NIOSSL

extension Endpoint {
    /// How a protocol starts: what to send first, and how to recognize the response.
    struct Handshake: Sendable {
        /// Empty if the session sends the first bytes itself.
        var greeting: [UInt8] = []

        /// Receives the first `HandshakeHandler.prefixBytes` bytes of the response.
        var accepts: @Sendable ([UInt8]) -> Bool

        /// A server's first frame is SETTINGS, type 4, on stream 0 (RFC 9113, section 3.4).
        static let http2 = Handshake { $0[3] == 4 && $0.suffix(4) == [0, 0, 0, 0] }
    }

    /// Connects, in plaintext if `tls` is nil, and waits for the server's first response.
    func open<Session: ChannelInboundHandler & SendableMetatype>(
        timeoutSeconds: Int64,
        tls: NIOSSLContext?,
        transport: (any ClientTransport)? = nil,
        handshake: Handshake,
        on loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next(),
        _ makeSession: @escaping @Sendable () -> Session
    ) async throws(ConnectionFailure) -> (channel: any Channel, session: NIOLoopBound<Session>) {
        let hostname = hostname
        let socket = try await transport?.connect(to: self)
        let channel: any Channel
        let handlers: (session: NIOLoopBound<Session>, handshake: NIOLoopBound<HandshakeHandler>)
        do {
            // A host with several addresses gets one channel per attempt, so the handlers are looked
            // up on the channel that connected.
            let made = NIOLoopBoundBox<[ObjectIdentifier: (Session, HandshakeHandler)]?>
                .makeEmptyBox(eventLoop: loop)
            let bootstrap = ClientBootstrap(group: loop)
                .resolver(HostLookup(host: host, port: port, on: loop))
                .connectTimeout(.seconds(timeoutSeconds))
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        if socket == nil { try Keepalive.enable(on: channel) }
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
                }
            let connected = try await
                (socket.map { bootstrap.withConnectedSocket($0) }
                ?? bootstrap.connect(host: host, port: port)).get()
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
        let first = handlers.handshake
        let failure: ConnectionFailure.Reason? = await withCheckedContinuation { continuation in
            loop.execute { first.value.wait { continuation.resume(returning: $0) } }
        }
        guard let failure else { return (channel, handlers.session) }
        channel.close(promise: nil)
        throw ConnectionFailure(self, failure)
    }
}
