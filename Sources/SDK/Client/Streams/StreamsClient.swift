package import MartletClientCore
public import ServiceLifecycle
internal import Logging
internal import MartletResilience
internal import Synchronization

/// A client for topics: it makes producers and consumers, and administers the cluster.
///
/// It speaks the Kafka protocol, connects on first use, and may be shared by any number of tasks.
/// Run it in a `ServiceGroup`, or use ``withClient(configuration:passwordMechanism:clientID:_:)``.
public final class StreamsClient: Service, Sendable {
    /// The SASL mechanism that proves the password in ``ClientConfiguration/credentials``.
    public enum PasswordMechanism: Sendable {
        /// SCRAM-SHA-256, which never reveals the password.
        case scramSHA256

        /// SCRAM-SHA-512, which never reveals the password.
        case scramSHA512

        /// PLAIN, which sends the password and therefore requires TLS.
        case plain
    }

    private struct State {
        var hasRun = false
        var isShuttingDown = false

        /// The producers that `run()` runs, until they have stopped.
        var producers: [ObjectIdentifier: ProducerEngine] = [:]
    }

    package let core: KafkaClient
    let configuration: ClientConfiguration
    let telemetry: ClientTelemetry
    let resilience: Resilience
    private let state = Mutex(State())
    private let newProducers = AsyncStream.makeStream(of: ProducerEngine.self)

    /// Creates a client, without connecting.
    ///
    /// - Parameters:
    ///   - configuration: The brokers' Kafka endpoints, TLS settings, credentials and timeouts.
    ///   - passwordMechanism: How a password is proved.
    ///   - clientID: The name by which brokers log this client and apply quotas to it.
    /// - Throws: ``MartletError`` if the configuration is invalid.
    public convenience init(
        configuration: ClientConfiguration,
        passwordMechanism: PasswordMechanism = .scramSHA256,
        clientID: String = "martlet-swift"
    ) throws {
        try MartletError.validate(name: clientID, of: "client")
        let provider = try AccessProvider(configuration, protocols: [])
        var settings = BrokerSettings()
        settings.clientID = clientID
        settings.isCancellable = true
        settings.passwordMechanism = try Self.mechanism(passwordMechanism, configuration)
        settings.currentAccess = { () async throws(KafkaClientError) in
            do {
                return try await provider.access()
            } catch {
                throw .unreachable("\(error)")
            }
        }
        if case .oauth = configuration.credentials?.method {
            settings.discardToken = { provider.invalidate($0) }
        }
        let access = ClientAccess(timeoutSeconds: configuration.timeouts.request.secondsRoundedUp)
        self.init(KafkaClient(provider.endpoints, access, settings), configuration)
    }

    /// Wraps a client that its owner closes; it logs nothing, and its scoped forms need no `run()`.
    package convenience init(core: KafkaClient) {
        let logger = Logger(label: "martlet.client") { _ in SwiftLogNoOpLogHandler() }
        var configuration = ClientConfiguration(endpoints: [], logger: logger)
        configuration.timeouts.request = .milliseconds(core.timeoutMilliseconds)
        self.init(core, configuration)
    }

    private init(_ core: KafkaClient, _ configuration: ClientConfiguration) {
        self.core = core
        self.configuration = configuration
        telemetry = ClientTelemetry(api: "streams", configuration)
        resilience = configuration.makeResilience(api: "streams")
    }

    private static func mechanism(
        _ mechanism: PasswordMechanism,
        _ configuration: ClientConfiguration
    ) throws -> BrokerSettings.PasswordMechanism {
        switch mechanism {
        case .scramSHA256: return .scramSHA256
        case .scramSHA512: return .scramSHA512
        case .plain:
            let hasHTTPS = configuration.endpoints.contains { $0.hasPrefix("https://") }
            guard configuration.tls != nil || hasHTTPS else {
                let message = "PLAIN sends the password unencrypted: configure TLS, or use SCRAM"
                throw MartletError(.invalidConfiguration, message)
            }
            return .plain
        }
    }

    /// Runs `body` with a client, and then shuts the client down gracefully.
    ///
    /// Cancellation stops the producers at once. The connections stay open until `body` ends, so that
    /// consumers can commit and transactions can abort.
    ///
    /// - Parameters:
    ///   - configuration: The brokers' Kafka endpoints, TLS settings, credentials and timeouts.
    ///   - passwordMechanism: How a password is proved.
    ///   - clientID: The name by which brokers log this client and apply quotas to it.
    ///   - body: Uses the client.
    /// - Returns: The result of `body`.
    /// - Throws: ``MartletError`` if the configuration is invalid or an enqueued record fails during
    ///   the shutdown, or the error of `body`.
    public static func withClient<Result>(
        configuration: ClientConfiguration,
        passwordMechanism: PasswordMechanism = .scramSHA256,
        clientID: String = "martlet-swift",
        _ body: (StreamsClient) async throws -> Result
    ) async throws -> Result {
        let client = try StreamsClient(
            configuration: configuration,
            passwordMechanism: passwordMechanism,
            clientID: clientID
        )
        client.state.withLock { $0.hasRun = true }
        async let running: Void = client.runProducers()
        let outcome: Swift.Result<Result, any Error>
        do {
            outcome = .success(try await body(client))
        } catch {
            outcome = .failure(error)
        }
        let producers = client.state.withLock { Array($0.producers.values) }
        let counts = producers.map { $0.state.withLock { $0.accumulator.failureCount } }
        client.shutDown()
        await running
        await client.core.close()
        let result = try outcome.get()
        // No later flush could report these failures.
        for (producer, count) in zip(producers, counts) {
            let error = producer.state.withLock {
                $0.accumulator.failureCount > count ? $0.accumulator.lastFailure : nil
            }
            if let error { throw error }
        }
        return result
    }

    /// Runs the client's producers until graceful shutdown or cancellation, then closes its connections.
    ///
    /// A graceful shutdown first delivers the records that producers have accepted; cancellation fails them.
    ///
    /// - Throws: ``MartletError`` if the client has been run before.
    public func run() async throws {
        guard !state.withLock({ exchange(&$0.hasRun, with: true) }) else {
            throw MartletError(.invalidArgument, "a client can be run only once")
        }
        await withGracefulShutdownHandler {
            await self.runProducers()
            self.shutDown()
            await self.core.close()
        } onGracefulShutdown: {
            self.shutDown()
        }
    }

    /// Runs the adopted producers until the client shuts down or the task is cancelled.
    private func runProducers() async {
        await withDiscardingTaskGroup { group in
            for await producer in newProducers.stream {
                group.addTask {
                    await producer.run()
                    self.state.withLock { $0.producers[ObjectIdentifier(producer)] = nil }
                }
            }
        }
        // After cancellation, some may never have run.
        newProducers.continuation.finish()
        for producer in state.withLock({ exchange(&$0.producers, with: [:]) }).values {
            producer.stop()
        }
    }

    private func shutDown() {
        let producers = state.withLock { state in
            state.isShuttingDown = true
            return state.producers.values
        }
        for producer in producers { producer.close() }
        newProducers.continuation.finish()
    }

    /// Has `run()` run a producer.
    func adopt(_ producer: ProducerEngine) throws {
        try state.withLock { state in
            guard !state.isShuttingDown, case .enqueued = newProducers.continuation.yield(producer)
            else { throw MartletError.clientClosed }
            state.producers[ObjectIdentifier(producer)] = producer
        }
    }

    var isShuttingDown: Bool { state.withLock { $0.isShuttingDown } }

    /// Throws if the client no longer accepts calls.
    func checkOpen() throws {
        if isShuttingDown { throw MartletError.clientClosed }
    }

    /// Runs one call under the resilience policy, in a span, and converts its errors.
    ///
    /// `operation` must come from a fixed set, because it is a metric dimension.
    func perform<Value: Sendable>(
        _ operation: String,
        isIdempotent: Bool = true,
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try checkOpen()
        return try await telemetry.measure(operation) {
            do {
                let idempotency: Idempotency = isIdempotent ? .idempotent : .nonIdempotent
                return try await resilience.run(idempotency, name: operation) { _ in
                    try await self.attempt(body)
                }
            } catch {
                throw MartletError.wrapping(error)
            }
        }
    }

    private func attempt<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await KafkaRetries.$areLeftToCaller.withValue(true) { try await body() }
        } catch {
            guard let error = error as? KafkaClientError else { throw error }
            if error.code != nil, error.isRetriable { await core.switchDefaultBroker() }
            try Task.checkCancellation()
            throw MartletError(kafka: error)
        }
    }
}
