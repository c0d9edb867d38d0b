internal import AsyncHTTPClient
internal import MartletBytes
internal import MartletObjectStorage
internal import MartletSockets
internal import MartletXML
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Synchronization

struct HTTPResponse: Sendable {
    var status: Int
    var headers: HTTPHeaders
    var body: ByteSlice

    var isSuccess: Bool { status / 100 == 2 }

    /// The body as XML, without the whitespace that servers send first to keep a slow call alive.
    var document: XMLTree? {
        let start = (0..<body.count).first { body[$0] > 0x20 } ?? body.count
        return try? XMLTree(parsing: body[start..<body.count])
    }
}

/// A pool of HTTP connections on which each exchange has a deadline and a size limit.
final class HTTPTransport: Sendable {
    /// The largest XML document in a response; a full page of encoded keys is about 3.5 MiB.
    static let maxDocumentBytes = 8 << 20
    private static let maxConnectionsPerHost = 64

    private let client: HTTPClient

    /// Nil `trustRoots` trusts the system's CAs.
    init(trustRoots: NIOSSLTrustRoots?, policy: RetryPolicy) {
        var tls = TLSConfiguration.makeClientConfiguration()
        TLSPolicy.enableKeyTypes(in: &tls)
        tls.minimumTLSVersion = .tlsv12
        if let trustRoots { tls.trustRoots = trustRoots }
        // A redirect would send tokens and data to a server that nobody configured.
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: tls,
            redirectConfiguration: .disallow
        )
        configuration.httpVersion = .http1Only
        configuration.timeout.connect = TimeAmount(policy.connectTimeout)
        configuration.timeout.read = TimeAmount(policy.idleTimeout)
        configuration.timeout.write = TimeAmount(policy.idleTimeout)
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit =
            Self.maxConnectionsPerHost
        // Servers close idle connections, and a request that races with that needs a retry.
        configuration.connectionPool.idleTimeout = .seconds(15)
        client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }

    deinit { client.shutdown().whenComplete { [client] _ in withExtendedLifetime(client) {} } }

    /// Sends one request, and returns the whole response whatever its status.
    ///
    /// A successful response whose body exceeds `maxBodyBytes` throws `.tooLarge`.
    func send(
        _ method: HTTPMethod,
        to url: String,
        headers: [String: String],
        body: ByteSlice,
        maxBodyBytes: Int,
        timeout: Duration
    ) async throws(ObjectStoreError) -> HTTPResponse {
        guard !Task.isCancelled else { throw .cancelled }
        do {
            let request = try HTTPClient.Request(
                url: url,
                method: method,
                headers: HTTPHeaders(headers.map { ($0, $1) }),
                body: body.isEmpty
                    ? nil : .byteBuffer(body.withUnsafeBytes { ByteBuffer(bytes: $0) })
            )
            // Unlike the async API's deadline, this one also covers the response's body.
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
            throw Task.isCancelled ? .cancelled : Self.classify(error)
        }
    }

    private static func classify(_ error: any Error) -> ObjectStoreError {
        if let error = error as? ObjectStoreError { return error }
        let fix = "check the endpoint, the network and that the server is running"
        let timeouts: [HTTPClientError] = [
            .deadlineExceeded, .connectTimeout, .tlsHandshakeTimeout, .readTimeout, .writeTimeout,
            .getConnectionFromPoolTimeout,
        ]
        if let error = error as? HTTPClientError, timeouts.contains(error) {
            return ObjectStoreError(.unavailable, "the request timed out", fix: fix)
        }
        if error as? HTTPClientError == .remoteConnectionClosed || error is HTTPParserError {
            return ObjectStoreError(.unavailable, "the response is missing or incomplete", fix: fix)
        }
        let sentence = NetworkErrorText.sentence(of: error)
        if error is NIOSSLExtraError || sentence.contains("CERTIFICATE_VERIFY_FAILED") {
            return ObjectStoreError(
                .misconfigured,
                "the server's certificate is untrusted, expired or for another name",
                fix: "give its CA with --object-store-ca-file, and use a host name that it lists"
            )
        }
        if sentence.contains("WRONG_VERSION_NUMBER") {
            let fix = "use the server's TLS port, or an http:// endpoint"
            return ObjectStoreError(.misconfigured, "the server does not speak TLS", fix: fix)
        }
        return ObjectStoreError(.unavailable, sentence, fix: fix)
    }
}

/// Copies a response's body into one array as it arrives.
private final class BodyCollector: HTTPClientResponseDelegate {
    private struct State {
        var head: HTTPResponseHead?
        var body = ByteWriter()
        var limit: Int
    }

    private let state: Mutex<State>
    private let expectsBody: Bool

    init(maxBytes: Int, expectsBody: Bool) {
        state = Mutex(State(limit: maxBytes))
        self.expectsBody = expectsBody
    }

    func didReceiveHead(
        task: HTTPClient.Task<HTTPResponse>,
        _ head: HTTPResponseHead
    )
        -> EventLoopFuture<Void>
    {
        let length =
            expectsBody ? head.headers.first(name: "content-length").flatMap { Int($0) } : 0
        return update(task) { state in
            state.head = head
            if head.status.code / 100 != 2 { state.limit = HTTPTransport.maxDocumentBytes }
            guard length ?? 0 <= state.limit else { return false }
            state.body.reserve(length ?? 0)
            return true
        }
    }

    func didReceiveBodyPart(
        task: HTTPClient.Task<HTTPResponse>,
        _ buffer: ByteBuffer
    )
        -> EventLoopFuture<Void>
    {
        update(task) { state in
            guard state.body.count + buffer.readableBytes <= state.limit else { return false }
            buffer.withUnsafeReadableBytes { state.body.raw($0) }
            return true
        }
    }

    func didFinishRequest(task: HTTPClient.Task<HTTPResponse>) throws -> HTTPResponse {
        try state.withLock { state in
            guard let head = state.head else { throw HTTPClientError.remoteConnectionClosed }
            let status = Int(head.status.code)
            return HTTPResponse(status: status, headers: head.headers, body: state.body.slice)
        }
    }

    /// Fails the request if `change` returns false.
    private func update(
        _ task: HTTPClient.Task<HTTPResponse>,
        _ change: (inout State) -> Bool
    )
        -> EventLoopFuture<Void>
    {
        let exceeded = state.withLock { change(&$0) ? nil : $0.limit }
        guard let exceeded else { return task.eventLoop.makeSucceededVoidFuture() }
        let error = ObjectStoreError(.tooLarge, "the response is larger than \(exceeded) bytes")
        return task.eventLoop.makeFailedFuture(error)
    }
}
