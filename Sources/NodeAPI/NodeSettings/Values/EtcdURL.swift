/// An `http://` or `https://` URL in one of etcd's settings.
struct EtcdURL: Equatable, CustomStringConvertible {
    var address: Address
    var isSecure: Bool

    init(_ value: SettingValue) throws(CLIError) {
        let authority = Address.authority(value.text[...])
        // Go listens on all interfaces when the host is empty.
        let host = authority.hasPrefix(":") ? "0.0.0.0" : ""
        guard authority != value.text, let address = Address(host + authority) else {
            let isSocket = value.text.hasPrefix("unix")
            throw value.invalid(
                "URL",
                expected: "http://HOST:PORT or https://HOST:PORT"
                    + (isSocket ? "; Unix sockets are not supported" : ""),
                example: "http://" + (Address(value.text)?.description ?? "127.0.0.1:2379")
            )
        }
        self.address = address
        isSecure = value.text.hasPrefix(Address.secureScheme)
    }

    /// The address by which a listener on this URL is known, also in the cluster's metadata.
    ///
    /// As in etcd, that of `localhost` is the IPv4 loopback address, although the listener binds both.
    var listenAddress: Address {
        address.host == "localhost" ? Address(host: "127.0.0.1", port: address.port) : address
    }

    var description: String { "\(isSecure ? "https" : "http")://\(address)" }
}
