public import HTTPTypes
public import Hummingbird
public import Logging
public import MartletNodeRuntime

/// The connection that an HTTP request arrived on.
public struct HTTPConnection: Sendable {
    /// The client's IP address.
    public var host: String
    public var isLoopback: Bool
    public var isEncrypted: Bool

    /// The connection's entry in the node's list, by which an admin can close it.
    public var tracked: TrackedConnection?

    /// Returns the common name of the client's verified certificate, if the listener uses it.
    public var certificateName: @Sendable () async -> String?

    public init(
        host: String,
        isLoopback: Bool,
        isEncrypted: Bool = false,
        certificateName: @escaping @Sendable () async -> String? = { nil }
    ) {
        self.host = host
        self.isLoopback = isLoopback
        self.isEncrypted = isEncrypted
        self.certificateName = certificateName
    }

    /// See ``ConnectionPolicy/isProtected``.
    public var isProtected: Bool { tracked?.policy.isProtected == true }

    /// Applies the listener's ``CrossSiteGuard``.
    public func checkSite(
        of request: HTTPRequest,
        requiresKnownHost: Bool
    ) throws(CrossSiteGuard.Rejection) {
        try (tracked?.policy.crossSite ?? CrossSiteGuard(isEncrypted: isEncrypted)).check(
            method: request.method.rawValue,
            authority: request.authority,
            requiresKnownHost: requiresKnownHost
        ) { HTTPField.Name($0).flatMap { request.headerFields[$0] } }
    }
}

/// The request context of the HTTP port's routes.
public struct HTTPContext: Hummingbird.RequestContext {
    public struct Source: RequestContextSource {
        public let logger: Logger
        let connection: HTTPConnection
        let exchange: HTTPExchange
    }

    public var coreContext: CoreRequestContextStorage
    public let connection: HTTPConnection
    public let exchange: HTTPExchange

    public init(source: Source) {
        coreContext = CoreRequestContextStorage(source: source)
        connection = source.connection
        exchange = source.exchange
    }

    /// The context of a request without a socket, as in the simulator.
    public init(from connection: HTTPConnection, memory: SharedBudget) {
        let exchange = HTTPExchange(on: nil, memory: memory)
        self.init(
            source: Source(
                logger: Logger(label: "http"),
                connection: connection,
                exchange: exchange
            )
        )
    }
}

/// A set of routes that the HTTP port serves besides the probes.
///
/// Routes start on a shard's event loop, and must use `HTTPExchange.offEventLoop` for all but brief work.
public protocol HTTPService: Sendable {
    func addRoutes(to router: Hummingbird.Router<HTTPContext>)
}
