public import NIOCore

extension ChannelHandlerContext {
    /// Writes an empty `buffer`; once the socket has taken it and all before it, the client learns that
    /// nothing more follows.
    ///
    /// Only this half is closed. A socket that is closed while the client still sends answers by a
    /// reset, and that can overtake what the client has not read yet: just the sentence that says why
    /// he is refused. So the caller goes on reading, keeps nothing, and closes when the client does or
    /// his time is over.
    public func writeLast(_ buffer: NIOAny) {
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        let sent = eventLoop.makePromise(of: Void.self)
        sent.futureResult.whenComplete { _ in bound.value.close(mode: .output, promise: nil) }
        writeAndFlush(buffer, promise: sent)
    }
}
