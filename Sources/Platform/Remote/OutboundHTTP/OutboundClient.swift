public import AsyncHTTPClient
internal import FoundationEssentials
public import MartletHost
public import MartletModel
internal import NIOCore
public import NIOHTTP1
public import NIOSSL

public struct OutboundResponse: Sendable {
    public var status: Int
    public var headers: HTTPHeaders
    public var body: ByteSlice

    public var isSuccess: Bool { status / 100 == 2 }
}

/// A pool of HTTP connections to one server outside the cluster, which closes when it is released.
///
/// It follows no redirect, which would send tokens and data to a server that nobody configured.
public final class OutboundClient: Sendable {
    public struct Options: Sendable {
        /// The authorities and the client certificate, to which `ClientTrust` adds its rules.
        public var tls = TLSConfiguration.makeClientConfiguration()

        /// The source of the proxy variables.
        public var environment = ProcessInfo.processInfo.environment
        public var connectTimeout = Duration.seconds(10)

        /// Whether a failed connection is tried again until `connectTimeout` has passed.
        public var retriesConnecting = false

        /// A request fails if no byte is sent or received for this long.
        public var idleTimeout: Duration?
        public var allowsHTTP2 = true
        public var maxConnections = 8

        /// Nil `authorities` trusts the system's.
        public init(authorities: [NIOSSLCertificate]? = nil) {
            if let authorities { tls.trustRoots = .certificates(authorities) }
        }
    }

    /// Firewalls and strict servers reject requests without these.
    private static let defaultHeaders = [("User-Agent", "martlet"), ("Accept", "*/*")]

    private let client: HTTPClient
    private let route: ProxyRoute
    private let usesSystemTrust: Bool

    /// Chooses the route to the server of `url`, without using the network.
    public init(for url: String, options: Options) throws(CLIError) {
        route = try ProxyRoute(to: url, environment: options.environment)
        usesSystemTrust = options.tls.trustRoots == .default
        var tls = options.tls
        if url.lowercased().hasPrefix("https:") { ClientTrust.apply(to: &tls) }
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: tls,
            redirectConfiguration: .disallow
        )
        if case .tunnel(let proxy, _) = route { configuration.proxy = proxy }
        configuration.httpVersion = options.allowsHTTP2 ? .automatic : .http1Only
        configuration.timeout.connect = TimeAmount(options.connectTimeout)
        configuration.timeout.read = options.idleTimeout.map { TimeAmount($0) }
        configuration.timeout.write = configuration.timeout.read
        configuration.connectionPool.retryConnectionEstablishment = options.retriesConnecting
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit =
            options.maxConnections
        // Servers close idle connections, and a request that races with that fails.
        configuration.connectionPool.idleTimeout = .seconds(15)
        // If a request and its connection are on different event loops, AsyncHTTPClient 1.37 can return
        // the connection to the pool after it has closed, and then traps.
        let loop = HTTPClient.defaultEventLoopGroup.next()
        client = HTTPClient(eventLoopGroupProvider: .shared(loop), configuration: configuration)
    }

    deinit { close() }

    /// Fails the requests in flight and releases the connections, without waiting.
    public func close() {
        client.shutdown().whenComplete { [client] _ in withExtendedLifetime(client) {} }
    }

    /// Sends one request, and returns the whole response whatever its status.
    ///
    /// `timeout` covers the body too. A successful response above `maxBodyBytes` throws `.tooLarge`.
    public func send(
        _ method: HTTPMethod,
        to url: String,
        headers: HTTPHeaders,
        body: ByteSlice = .empty,
        maxBodyBytes: Int,
        timeout: Duration
    ) async throws(OutboundError) -> OutboundResponse {
        do {
            try Task.checkCancellation()
            let request = try HTTPClient.Request(
                url: url,
                method: method,
                headers: try Self.completed(headers),
                body: body.isEmpty
                    ? nil : .byteBuffer(body.withUnsafeBytes { ByteBuffer(bytes: $0) })
            )
            let task = client.execute(
                request: request,
                delegate: BodyCollector(maxBytes: maxBodyBytes, expectsBody: method != .HEAD),
                deadline: .now() + TimeAmount(timeout)
            )
            return try await withTaskCancellationHandler {
                try await task.futureResult.get()
            } onCancel: {
                task.cancel()
            }
        } catch {
            throw explain(error)
        }
    }

    /// Returns a response whose body is streamed; `timeout` ends with its head.
    ///
    /// It throws `OutboundError` or `CancellationError`.
    public func open(
        _ request: HTTPClientRequest,
        timeout: Duration
    ) async throws -> HTTPClientResponse {
        var request = request
        request.headers = try Self.completed(request.headers)
        do {
            return try await client.execute(request, timeout: TimeAmount(timeout))
        } catch {
            try Task.checkCancellation()
            throw explain(error)
        }
    }

    private static func completed(_ headers: HTTPHeaders) throws(OutboundError) -> HTTPHeaders {
        // The library's own error would quote the value, which may be a secret.
        for (name, value) in headers where value.utf8.contains(where: isControl) {
            let text = "the value of the header \(name) has a line break or a control character"
            throw OutboundError(kind: .invalidRequest, description: text)
        }
        var completed = headers
        completed.add(contentsOf: defaultHeaders.filter { !headers.contains(name: $0.0) })
        return completed
    }

    private static func isControl(_ byte: UInt8) -> Bool {
        byte != UInt8(ascii: "\t") && (byte < 0x20 || byte == 0x7f)
    }

    private func explain(_ error: any Error) -> OutboundError {
        if Task.isCancelled {
            return OutboundError(kind: .cancelled, description: "the request was cancelled")
        }
        if let error = error as? OutboundError { return error }
        let (kind, cause) = OutboundError.classify(error)
        let trust = kind == .untrusted && usesSystemTrust ? ClientTrust.systemProblem : nil
        let parts: [String?] = [cause, trust, route.note]
        return OutboundError(
            kind: kind,
            description: parts.compactMap(\.self).joined(separator: "; ")
        )
    }
}
