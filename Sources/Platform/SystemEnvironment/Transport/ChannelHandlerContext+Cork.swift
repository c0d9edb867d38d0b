internal import Glibc
public import NIOCore

extension ChannelHandlerContext {
    /// While it is corked, the socket sends full packets only (`TCP_CORK`, tcp(7)).
    ///
    /// A socket that refuses is closed, or sends the same bytes in more packets.
    public func cork(_ isCorked: Bool) {
        let option = NIOBSDSocket.Option(rawValue: TCP_CORK)
        try? channel.syncOptions?.setOption(.tcpOption(option), value: isCorked ? 1 : 0)
    }
}
