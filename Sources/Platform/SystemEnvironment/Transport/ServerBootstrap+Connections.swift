internal import MartletHost
public import NIOCore
public import NIOPosix

extension ServerBootstrap {
    /// Listens for connections whose answers leave at once; each gets a copy of `receiveBuffer`.
    public static func connections(
        on group: any EventLoopGroup,
        receiveBuffer: any RecvByteBufferAllocator,
        _ prepare: @escaping @Sendable (any Channel) throws -> Void
    ) -> ServerBootstrap {
        ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    // Without a pause, an `accept` that fails with EMFILE would spin the event loop.
                    try channel.pipeline.syncOperations.addHandler(
                        AcceptBackoffHandler(backoffProvider: { _ in
                            .milliseconds(TransportLimits.acceptBackoffMilliseconds)
                        })
                    )
                }
            }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.recvAllocator, value: receiveBuffer)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try Keepalive.enable(on: channel)
                    try prepare(channel)
                }
            }
    }
}
