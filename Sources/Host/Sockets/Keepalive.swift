internal import Glibc
public import NIOCore

/// TCP keepalive settings that detect a vanished host after 90 seconds; Linux defaults to over two hours.
public enum Keepalive {
    /// The same idle time as etcd's listeners, and shorter than common NAT timeouts.
    private static let idleSeconds = 30
    private static let intervalSeconds = 10
    private static let probeCount = 6

    /// Enables keepalive probes; must be called on the channel's event loop.
    public static func enable(on channel: any Channel) throws {
        guard let options = channel.syncOptions else { return }
        let settings = [
            (TCP_KEEPIDLE, idleSeconds), (TCP_KEEPINTVL, intervalSeconds),
            (TCP_KEEPCNT, probeCount),
        ]
        for (name, value) in settings {
            try options.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: value)
        }
        try options.setOption(.socketOption(.so_keepalive), value: 1)
    }
}
