internal import Logging
package import MartletClientCore
internal import MartletResilience
public import ServiceLifecycle

/// A client of the services on Martlet's HTTP port: feature flags, schemas and service discovery.
///
/// It connects when it is first used and fails over between its endpoints. One client serves any
/// number of tasks. A password or token is sent only over TLS or to a node on the same machine.
///
/// Reads are retried. A write is retried only if it is certain not to have been applied; otherwise it
/// throws a ``MartletError`` with ``MartletError/isOutcomeUnknown`` set.
public final class ServicesClient: Service, Sendable {
    let telemetry: ClientTelemetry
    let logger: Logger
    let schemaCache = SchemaCache()
    let pool: ServiceConnectionPool

    private let resilience: Resilience
    private let timeouts: ClientConfiguration.Timeouts

    /// Creates a client without connecting.
    ///
    /// - Parameter configuration: The addresses of the HTTP ports, and how to use them.
    /// - Throws: ``MartletError`` if the configuration is invalid.
    public convenience init(configuration: ClientConfiguration) throws {
        try self.init(configuration: configuration, firstEndpoint: nil)
    }

    /// Creates a client that starts at the endpoint with the given index, or at a random one.
    ///
    /// `endpoints` replaces the configured ones with a list that may grow, and is never empty.
    package init(
        configuration: ClientConfiguration,
        firstEndpoint: Int?,
        endpoints: (@Sendable () -> [Endpoint])? = nil
    ) throws {
        let provider = try AccessProvider(configuration, protocols: [])
        telemetry = ClientTelemetry(api: "services", configuration)
        logger = configuration.logger
        pool = ServiceConnectionPool(
            provider,
            first: firstEndpoint ?? Int.random(in: provider.endpoints.indices),
            endpoints: { endpoints?() ?? provider.endpoints }
        )
        resilience = configuration.makeResilience(api: "services")
        timeouts = configuration.timeouts
    }

    /// Runs `body` with a client, and shuts the client down afterwards.
    ///
    /// - Parameters:
    ///   - configuration: The addresses of the HTTP ports, and how to use them.
    ///   - body: Uses the client.
    /// - Returns: The result of `body`.
    /// - Throws: ``MartletError`` if the configuration is invalid, and the errors of `body`.
    public static func withClient<Result>(
        configuration: ClientConfiguration,
        _ body: (ServicesClient) async throws -> Result
    ) async throws -> Result {
        let client = try ServicesClient(configuration: configuration)
        defer { client.shutdown() }
        return try await body(client)
    }

    /// Waits for graceful shutdown or cancellation, and then shuts the client down.
    ///
    /// In a `ServiceGroup`, list the client before the services that use it. The connections stay open
    /// until running registrations have ended.
    public func run() async {
        try? await gracefulShutdown()
        shutdown()
    }

    package func shutdown() { pool.close() }

    /// Makes a call and decodes its JSON response, whose fields are in snake case.
    package func call<Value: Decodable>(_ request: ServiceRequest) async throws -> Value {
        try await send(request).decode()
    }

    /// Makes a call, and returns its response if the status is 2xx or 304.
    ///
    /// A long poll outlasts the policies' time limits, so it is sent only once: its caller retries.
    @discardableResult
    package func send(_ request: ServiceRequest) async throws -> ServiceResponse {
        try await telemetry.measure(request.name) {
            let idempotency: Idempotency = request.effect == .write ? .nonIdempotent : .idempotent
            do {
                guard request.wait == nil else { return try await self.attempt(request) }
                return try await resilience.run(idempotency, name: request.name) { _ in
                    try await self.attempt(request)
                }
            } catch {
                try Task.checkCancellation()
                guard var failure = MartletError.wrapping(error) as? MartletError else {
                    throw error
                }
                if request.effect == .read { failure.isOutcomeUnknown = false }
                throw failure
            }
        }
    }

    func pause(afterFailures count: Int) async throws {
        try await Task.sleep(for: Backoff.standard.delay(beforeRetry: count, using: RandomSource()))
    }

    /// Sends a request once, outside the resilience policies.
    func attempt(_ request: ServiceRequest) async throws -> ServiceResponse {
        try await pool.send(
            request,
            headers: telemetry.traceHeaders(),
            timeout: timeouts.request + (request.wait ?? .zero)
        )
    }
}
