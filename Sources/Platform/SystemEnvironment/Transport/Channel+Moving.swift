internal import Glibc
public import NIOCore
internal import NIOPosix

/// Closes the original of a connection that continues on another event loop.
public struct ConnectionMoved: Error {
    public init() {}
}

extension Channel {
    /// Continues a connection on `loop`, as a new channel that the result of `detach` sets up.
    ///
    /// A channel cannot change its loop, so the socket is duplicated. The caller must then close this channel,
    /// which a child initializer does by throwing ``ConnectionMoved``. Returns nil, without calling `detach`,
    /// if no descriptor is free.
    public func move(
        to loop: any EventLoop,
        receiveBuffer: any RecvByteBufferAllocator,
        detach: () -> @Sendable (any Channel) throws -> Void
    ) -> EventLoopFuture<any Channel>? {
        let duplicate = try? pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
        guard let duplicate, duplicate >= 0 else { return nil }
        let prepare = detach()
        return ClientBootstrap(group: loop)
            .channelOption(.recvAllocator, value: receiveBuffer)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try prepare(channel)
                    // This throws if a handler has closed the channel, which NIO must not register then.
                    _ = try channel.syncOptions?.getOption(.autoRead)
                }
            }
            .withConnectedSocket(duplicate)
    }

    /// The same for a connection that has no state yet.
    public func move(
        to loop: any EventLoop,
        receiveBuffer: any RecvByteBufferAllocator,
        _ prepare: @escaping @Sendable (any Channel) throws -> Void
    ) -> EventLoopFuture<any Channel>? {
        move(to: loop, receiveBuffer: receiveBuffer, detach: { prepare })
    }
}

extension AdaptiveRecvByteBufferAllocator {
    /// Reads as much at a time as has lately arrived, up to `byteCount`.
    public init(upTo byteCount: Int) {
        self.init(minimum: 64, initial: 2_048, maximum: byteCount)
    }
}
