public import CoreMetrics
public import Logging
public import MartletResilience
public import Tracing

/// How a client connects, authenticates, retries and reports.
public struct ClientConfiguration: Sendable {
    /// The nodes to connect to, each as `host:port`, `http://host:port` or `https://host:port`.
    ///
    /// List several, so that the client can fail over. An IPv6 address goes in brackets.
    public var endpoints: [String]

    /// The TLS settings; nil means plaintext, or the system's trust roots for `https://` endpoints.
    public var tls: ClientTLS?

    /// How the client proves its identity; nil means anonymous access.
    public var credentials: ClientCredentials?

    /// The time limits of connection attempts and requests.
    public var timeouts = Timeouts()

    /// The policies around each call; nil means `Resilience.standard` with the request timeout.
    public var resilience: Resilience?

    /// Receives connection changes and background failures; never values or credentials.
    public var logger: Logger

    /// The metrics backend; nil means the one that `MetricsSystem` was bootstrapped with.
    public var metrics: (any MetricsFactory)?

    /// The tracer; nil means the one that `InstrumentationSystem` was bootstrapped with.
    public var tracer: (any Tracer)?

    /// The time limits of connection attempts and requests.
    public struct Timeouts: Sendable, Equatable {
        /// The limit of one connection attempt, rounded up to whole seconds.
        public var connect: Duration

        /// The limit of one request, and with the standard resilience policy also of a call's retries.
        public var request: Duration

        /// Creates time limits.
        ///
        /// - Parameters:
        ///   - connect: The limit of one connection attempt.
        ///   - request: The limit of one request.
        public init(connect: Duration = .seconds(3), request: Duration = .seconds(10)) {
            self.connect = connect
            self.request = request
        }
    }

    /// Creates a configuration, which a client validates when it is created.
    ///
    /// - Parameters:
    ///   - endpoints: The nodes to connect to, each as `host:port`.
    ///   - tls: The TLS settings, or nil for plaintext.
    ///   - credentials: How the client proves its identity, or nil for anonymous access.
    ///   - logger: Receives connection changes and background failures.
    public init(
        endpoints: [String],
        tls: ClientTLS? = nil,
        credentials: ClientCredentials? = nil,
        logger: Logger = Logger(label: "martlet.client")
    ) {
        self.endpoints = endpoints
        self.tls = tls
        self.credentials = credentials
        self.logger = logger
    }

    /// The policies of a new client, which shares their state with others only if they are configured.
    package func makeResilience(api: String) -> Resilience {
        resilience
            ?? .standard(
                timeout: timeouts.request,
                attemptTimeout: timeouts.request * 0.3,
                environment: ResilienceEnvironment(
                    name: "martlet." + api,
                    logger: logger,
                    metrics: metrics
                )
            )
    }
}
