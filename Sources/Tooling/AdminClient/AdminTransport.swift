internal import AsyncHTTPClient
internal import FoundationEssentials
internal import MartletClientCore
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL

#if canImport(Glibc)
internal import Glibc
#endif

/// Sends one request to one node.
struct AdminTransport: Sendable {
    /// A request that got no response.
    struct Failure: Error {
        let reason: ConnectionFailure.Reason

        /// False if no connection was established, so that the node cannot have seen the request.
        let mayBeSent: Bool
    }

    private static let responseBytesMax = 64 << 20

    private let http: HTTPClient
    private let scheme: String

    init(_ configuration: AdminClient.Configuration) {
        // A redirect would send the credentials to a server that nobody named.
        var settings = HTTPClient.Configuration(
            tlsConfiguration: configuration.tls,
            redirectConfiguration: .disallow
        )
        settings.connectionPool.retryConnectionEstablishment = false
        settings.timeout.connect = TimeAmount(configuration.connectTimeout)
        settings.httpVersion = .http1Only
        http = HTTPClient(
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
            configuration: settings
        )
        scheme = configuration.tls == nil ? "http" : "https"
    }

    func shutdown() async { try? await http.shutdown() }

    func send(
        _ request: AdminRequest,
        to node: Endpoint,
        as credentials: AdminClient.Credentials?,
        timeout: Duration
    ) async -> Result<AdminResponse, Failure> {
        var message = HTTPClientRequest(url: "\(scheme)://\(node)/api/v1/\(request.target)")
        message.method = request.method
        if let credentials { message.headers.add(name: "Authorization", value: credentials.header) }
        if let body = request.body {
            message.headers.add(name: "Content-Type", value: "application/json")
            message.body = .bytes([UInt8](body))
        }
        do {
            return .success(try await execute(message, on: node, timeout: timeout))
        } catch {
            return .failure(Failure(error))
        }
    }

    private func execute(
        _ request: HTTPClientRequest,
        on node: Endpoint,
        timeout: Duration
    ) async throws -> AdminResponse {
        let deadline = ContinuousClock.now + timeout
        let response = try await http.execute(request, timeout: TimeAmount(timeout))
        // The client's own deadline does not cover the body.
        let body = try await withThrowingTaskGroup(of: ByteBuffer.self) { group in
            group.addTask { try await response.body.collect(upTo: Self.responseBytesMax) }
            group.addTask {
                try await Task.sleep(until: deadline)
                throw HTTPClientError.deadlineExceeded
            }
            defer { group.cancelAll() }
            return try await group.next() ?? ByteBuffer()
        }
        return AdminResponse(
            node: node,
            status: response.status.code,
            body: Data(body.readableBytesView)
        )
    }
}

extension AdminTransport.Failure {
    fileprivate init(_ error: any Error) {
        if let error = error as? HTTPClientError {
            let isConnecting = error == .connectTimeout || error == .tlsHandshakeTimeout
            let isTimeout = isConnecting || error == .deadlineExceeded
            self.init(reason: isTimeout ? .timedOut : .closed, mayBeSent: !isConnecting)
        } else {
            let isRefused =
                error is NIOConnectionError || (error as? IOError)?.errnoCode == ECONNREFUSED
            self.init(
                reason: error is HTTPParserError ? .unexpectedResponse : .init(classifying: error),
                mayBeSent: !isRefused
            )
        }
    }
}

extension AdminClient.Credentials {
    fileprivate var header: String {
        switch self {
        case .password(let user, let password):
            "Basic " + Data("\(user):\(password)".utf8).base64EncodedString()
        case .token(let token): "Bearer " + token
        }
    }
}
