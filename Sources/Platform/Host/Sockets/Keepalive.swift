public import NIOCore

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Darwin)
internal import Darwin
#endif

/// TCP keepalive settings that detect a vanished host after 90 seconds; Linux defaults to over two hours.
public enum Keepalive {
    /// The same idle time as etcd's listeners, and shorter than common NAT timeouts.
    private static let idleSeconds = 30
    private static let intervalSeconds = 10
    private static let probeCount = 6

    #if canImport(Darwin)
    private static let idleOption = TCP_KEEPALIVE
    #else
    private static let idleOption = TCP_KEEPIDLE
    #endif

    /// Enables keepalive probes; must be called on the channel's event loop.
    public static func enable(on channel: any Channel) throws {
        guard let options = channel.syncOptions else { return }
        let settings = [
            (idleOption, idleSeconds), (TCP_KEEPINTVL, intervalSeconds),
            (TCP_KEEPCNT, probeCount),
        ]
        for (name, value) in settings {
            try options.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: value)
        }
        try options.setOption(.socketOption(.so_keepalive), value: 1)
    }
}
