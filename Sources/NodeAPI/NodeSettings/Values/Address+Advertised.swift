internal import MartletModel

extension Address {
    /// Parses an address that clients can connect to: it has a host and is not a wildcard.
    static func advertised(_ value: SettingValue, port: Int) throws(CLIError) -> Address {
        let text = value.text
        if let address = routable(text) { return address }
        let rest = text.firstRange(of: "://").map { text[$0.upperBound...] } ?? text[...]
        let intended = routable(rest) ?? (rest.contains(":") ? nil : routable("\(rest):\(port)"))
        throw value.invalid(
            "advertised address",
            expected: "HOST:PORT at which clients can reach this node",
            example: "\(intended ?? Address(host: "n1.example.org", port: port))"
        )
    }

    private static func routable(_ text: some StringProtocol) -> Address? {
        guard let read = HostAndPort(text), !read.host.isEmpty,
            !read.host.contains(":") || text.hasPrefix("[")
        else { return nil }
        let address = Address(host: read.host, port: read.port)
        return address.isWildcard ? nil : address
    }
}
