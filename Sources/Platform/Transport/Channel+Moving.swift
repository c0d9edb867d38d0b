internal import Glibc
public import NIOCore
internal import NIOPosix

/// Closes the original of a connection that continues on another event loop.
public struct ConnectionMoved: Error {
    public init() {}
}

extension Channel {
    /// Continues a newly accepted connection on `loop`, as a new channel that `prepare` sets up.
    ///
    /// A server bootstrap assigns loops only round-robin, so the socket is duplicated instead. Call this
    /// from the child initializer, which must then throw ``ConnectionMoved``. Returns nil, and changes
    /// nothing, if no descriptor is free.
    public func move(
        to loop: any EventLoop,
        readBytesMax: Int,
        _ prepare: @escaping @Sendable (any Channel) throws -> Void
    ) -> EventLoopFuture<any Channel>? {
        let duplicate = try? pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
        guard let duplicate, duplicate >= 0 else { return nil }
        return ClientBootstrap(group: loop)
            .channelOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(upTo: readBytesMax)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try prepare(channel) }
            }
            .withConnectedSocket(duplicate)
    }
}

extension AdaptiveRecvByteBufferAllocator {
    /// Reads as much at a time as has lately arrived, up to `byteCount`.
    init(upTo byteCount: Int) { self.init(minimum: 64, initial: 2_048, maximum: byteCount) }
}
