public import NIOCore

extension SocketAddress {
    /// Whether only this machine can be at the other end.
    public var isLoopback: Bool {
        ipAddress.map { $0.hasPrefix("127.") || $0.hasPrefix("::ffff:127.") || $0 == "::1" }
            ?? false
    }
}
