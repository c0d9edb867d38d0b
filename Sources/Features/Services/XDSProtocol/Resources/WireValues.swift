// Shorthands for the values that several resources contain.

extension ProtoDuration {
    /// Turns a timeout off.
    static let zero = ProtoDuration()

    init(milliseconds: Int) {
        self.init(
            seconds: Int64(milliseconds / 1_000),
            nanos: Int64(milliseconds % 1_000) * 1_000_000
        )
    }
}

extension UInt32Value {
    init(_ number: Int) { self.init(value: Int64(number)) }
}

extension Address {
    init(_ address: String, port: Int) {
        self.init(socketAddress: SocketAddress(address: address, portValue: Int64(port)))
    }

    init(_ endpoint: SocketEndpoint) { self.init(endpoint.address, port: endpoint.port) }
}

extension ConfigSource {
    /// The stream that delivered the referring resource.
    static let aggregated = ConfigSource(ads: EmptyMessage(), resourceApiVersion: 2)
}
