internal import Glibc
public import NIOCore

extension Channel {
    /// Sends without pauses if the other end has this end's address, and so no network lies between.
    ///
    /// Where the system's congestion control is BBR it sets a timer for each packet, which for records from
    /// disk costs more than half as much as all else. Reno is in every kernel and allowed to everybody
    /// (`TCP_CONGESTION`, tcp(7)). A socket that refuses sends as before.
    public func stopPacingIfLocal() {
        guard let address = remoteAddress?.ipAddress, address == localAddress?.ipAddress,
            let socket = self as? any SocketOptionProvider
        else { return }
        let reno = (UInt8(ascii: "r"), UInt8(ascii: "e"), UInt8(ascii: "n"), UInt8(ascii: "o"))
        _ = socket.unsafeSetSocketOption(
            level: .tcp,
            name: NIOBSDSocket.Option(rawValue: TCP_CONGESTION),
            value: reno
        )
    }
}
