public import NIOCore
internal import NIOSSL

/// Support for answering a client that has shut down its sending side, with or without TLS.
public enum RemoteHalfClosure {
    /// Makes the channel report the end of input as `ChannelEvent.inputClosed` instead of closing.
    public static func allow(on channel: any Channel) {
        // This fails only if the channel is already closed.
        try? channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true)
        EndOfInputGuard.install(on: channel)
    }

    /// Whether the error only reports a TCP FIN without a TLS `close_notify`.
    ///
    /// That is harmless for protocols that frame their messages. `inputClosed` or `channelInactive`
    /// always follows.
    public static func isEndOfInput(_ error: any Error) -> Bool {
        error as? NIOSSLError == .uncleanShutdown
    }

    /// Closes a channel whose input has ended, once all earlier writes have reached the socket.
    public static func closeWhenFlushed(_ channel: any Channel) {
        channel.writeAndFlush(ByteBuffer()).whenComplete { _ in
            // Closing from within the socket's flush would drop the TLS `close_notify`.
            channel.eventLoop.execute {
                channel.close(promise: nil)
                closeBelowTLS(channel)
            }
        }
    }

    /// Closes the socket once our `close_notify` is written.
    ///
    /// The TLS handler would wait until its timeout for the client's, which can no longer arrive.
    private static func closeBelowTLS(_ channel: any Channel) {
        let pipeline = channel.pipeline.syncOperations
        guard let context = try? pipeline.context(handlerType: NIOSSLServerHandler.self) else {
            return
        }
        let bound = NIOLoopBound(context, eventLoop: channel.eventLoop)
        let written = channel.eventLoop.makePromise(of: Void.self)
        written.futureResult.whenComplete { _ in bound.value.close(promise: nil) }
        context.writeAndFlush(NIOAny(ByteBuffer()), promise: written)
    }
}
