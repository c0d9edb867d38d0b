internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Sockets

#if canImport(Glibc)
internal import Glibc
#endif

extension Endpoint {
    /// A connection with a session of its own, in plain text unless `tls` says how else.
    func open<Session: ChannelInboundHandler & SendableMetatype>(
        timeoutSeconds: Int64,
        tls: NIOSSLContext?,
        _ makeSession: @escaping @Sendable () -> Session
    ) async throws -> (channel: any Channel, session: NIOLoopBound<Session>) {
        let hostname = hostname
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let made = NIOLoopBoundBox<Session?>.makeEmptyBox(eventLoop: loop)
        let channel = try await ClientBootstrap(group: loop)
            .resolver(HostLookup(host: host, port: port, on: loop))
            .connectTimeout(.seconds(timeoutSeconds))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try Keepalive.enable(on: channel)
                    let pipeline = channel.pipeline.syncOperations
                    if let tls {
                        try pipeline.addHandler(
                            NIOSSLClientHandler(context: tls, serverHostname: hostname)
                        )
                    }
                    let session = makeSession()
                    try pipeline.addHandler(session)
                    made.value = session
                }
            }
            .connect(host: host, port: port).get()
        let session = try await loop.submit {
            guard let session = made.value else { throw ChannelError.ioOnClosedChannel }
            return NIOLoopBound(session, eventLoop: loop)
        }.get()
        return (channel, session)
    }

    /// Why there is no connection, in the system's own words.
    static func sentence(_ error: any Error) -> String {
        switch error {
        case let error as IOError: String(cString: strerror(error.errnoCode))
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { sentence($0.error) } ?? "the name has no address"
        default: "\(error)"
        }
    }
}
