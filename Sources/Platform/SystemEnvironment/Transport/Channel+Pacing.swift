internal import Glibc
public import NIOCore

extension Channel {
    /// Sends without pauses if `address` is a loopback address, so that no network lies on the way.
    ///
    /// For a socket that is yet to connect there, or listens there: what it accepts does likewise. Where the
    /// system's congestion control is BBR it sets a timer for each packet, which for records from disk costs
    /// more than half as much as all else, and goes on doing so on a connection that has begun with it. Reno
    /// is in every kernel and allowed to everybody (`TCP_CONGESTION`, tcp(7)). A socket that refuses sends as
    /// before.
    public func stopPacing(ifLoopback address: SocketAddress?) {
        guard address?.isLoopback == true, let socket = self as? any SocketOptionProvider else {
            return
        }
        let reno = (UInt8(ascii: "r"), UInt8(ascii: "e"), UInt8(ascii: "n"), UInt8(ascii: "o"))
        _ = socket.unsafeSetSocketOption(
            level: .tcp,
            name: NIOBSDSocket.Option(rawValue: TCP_CONGESTION),
            value: reno
        )
    }
}
