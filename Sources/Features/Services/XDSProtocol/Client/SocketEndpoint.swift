internal import NIOCore

/// An IP address and a port, such as `10.0.0.7:8443` or `[::1]:8443`.
struct SocketEndpoint: Sendable, Hashable {
    let address: String
    let port: Int

    init?(_ text: some StringProtocol) {
        guard let colon = text.lastIndex(of: ":"),
            let port = Int(text[text.index(after: colon)...]), (1...65_535).contains(port)
        else { return nil }
        let host = String(text[..<colon])
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        let address = isBracketed ? String(host.dropFirst().dropLast()) : host
        guard isBracketed == address.contains(":"), !address.contains("\0"),
            (try? NIOCore.SocketAddress(ipAddress: address, port: port)) != nil
        else { return nil }
        self.address = address
        self.port = port
    }

    static func isIPAddress(_ host: String) -> Bool {
        (try? NIOCore.SocketAddress(ipAddress: host, port: 0)) != nil
    }
}
