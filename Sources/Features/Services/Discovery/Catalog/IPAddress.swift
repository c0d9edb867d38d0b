internal import MartletController
internal import NIOCore

/// The address of an instance.
struct IPAddress: Sendable, Hashable {
    /// The canonical form, such as `fd00::7`.
    let text: String

    /// 4 or 16 bytes in network order.
    let bytes: [UInt8]

    /// Parses an address without brackets, port or scope.
    init?(_ given: String) {
        guard let bytes = HostAddress.parse(given),
            let text = (try? NIOCore.SocketAddress(ipAddress: given, port: 0))?.ipAddress
        else { return nil }
        self.text = text
        self.bytes = bytes
    }

    /// Whether it is `0.0.0.0` or `::`, which a server listens on but no client can connect to.
    var isUnspecified: Bool { bytes.allSatisfy { $0 == 0 } }
}
