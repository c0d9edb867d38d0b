public import ServiceLifecycle

/// A client of the etcd v3 API: keys, transactions, watches, leases, locks and elections.
///
/// It works with Martlet and with etcd. It connects when it is first used, fails over between its
/// endpoints and logs in again when necessary. One client serves any number of tasks.
///
/// Reads are retried. A write is retried only if it is certain not to have been applied; otherwise it
/// throws a ``MartletError`` with ``MartletError/isOutcomeUnknown`` set.
public final class CoordinationClient: Service, Sendable {
    let channel: CoordinationChannel

    /// Creates a client without connecting.
    ///
    /// - Parameters:
    ///   - configuration: The addresses of the etcd ports, and how to use them.
    ///   - keyspace: The Martlet keyspace to use, or nil for the default one. etcd ignores it.
    /// - Throws: ``MartletError`` if the configuration is invalid.
    public convenience init(configuration: ClientConfiguration, keyspace: String? = nil) throws {
        try self.init(configuration: configuration, keyspace: keyspace, firstEndpoint: nil)
    }

    /// Creates a client that starts at the endpoint with the given index, or at a random one.
    convenience init(
        configuration: ClientConfiguration,
        keyspace: String?,
        firstEndpoint: Int?
    ) throws {
        guard keyspace?.isHeaderValue != false else {
            throw MartletError(.invalidConfiguration, "a keyspace name must be printable ASCII")
        }
        let provider = try AccessProvider(configuration, protocols: ["h2"])
        self.init(
            configuration,
            ConnectionPool.Target(
                endpoints: provider.endpoints,
                first: firstEndpoint ?? Int.random(in: provider.endpoints.indices),
                keyspace: keyspace,
                access: .provided(provider)
            )
        )
    }

    init(_ configuration: ClientConfiguration, _ target: ConnectionPool.Target) {
        channel = CoordinationChannel(configuration, target)
    }

    /// Runs `body` with a client, and shuts the client down afterwards.
    ///
    /// - Parameters:
    ///   - configuration: The addresses of the etcd ports, and how to use them.
    ///   - keyspace: The Martlet keyspace to use, or nil for the default one. etcd ignores it.
    ///   - body: Uses the client.
    /// - Returns: The result of `body`.
    /// - Throws: ``MartletError`` if the configuration is invalid, and the errors of `body`.
    public static func withClient<Result>(
        configuration: ClientConfiguration,
        keyspace: String? = nil,
        _ body: (CoordinationClient) async throws -> Result
    ) async throws -> Result {
        let client = try CoordinationClient(configuration: configuration, keyspace: keyspace)
        defer { client.shutdown() }
        return try await body(client)
    }

    /// Waits for graceful shutdown or cancellation, and then shuts the client down.
    ///
    /// In a `ServiceGroup`, list the client before the services that use it. The connections stay open
    /// until running leases and locks have been released.
    public func run() async {
        try? await gracefulShutdown()
        shutdown()
    }

    package func shutdown() { channel.pool.close() }
}
