public import NIOCore

/// The size and time limits of the HTTP port.
public struct HTTPLimits: Sendable {
    /// A response of up to this size counts as part of its connection instead of against the memory budget.
    public static let smallResponseBytes = 32 << 10

    /// A connection's next request waits while more bytes than this are unsent.
    static let unsentBytes = 8 << 10

    /// While a share of the memory budget is used up, its clients must read a response within this time.
    static let slowReaderTimeout = TimeAmount.seconds(5)

    /// A request with a larger head or body never runs on its shard's event loop.
    static let lightRequestBytes = 2 << 10

    public var connections = 16_384

    /// Further connections, for when the node's clients have used up their descriptors.
    public var reserveConnections = 48

    /// The most bytes in a request's target and header fields together.
    public var headBytes = 16 * 1024

    /// How long a new connection may stay silent, including its TLS handshake.
    public var firstByteTimeout = TimeAmount.seconds(30)

    /// How long a connection may neither send nor receive.
    ///
    /// Prometheus scrapes once a minute.
    public var idleTimeout = TimeAmount.seconds(120)

    /// How long the client has to read the last response and close its side.
    public var lingerTimeout = TimeAmount.seconds(30)

    /// How long a shutdown waits for responses in progress.
    public var shutdownTimeout = TimeAmount.seconds(1)

    public init() {}
}
