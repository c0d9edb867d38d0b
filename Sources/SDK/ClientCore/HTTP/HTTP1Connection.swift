internal import NIOCore

/// An HTTP/1.1 connection to a node's HTTP port, for one request at a time.
///
/// It is built on NIOHTTP1, so that the SDK's users need not build async-http-client.
public final class HTTP1Connection: Sendable {
    public struct Request: Sendable {
        public var method: String

        /// The percent-encoded path and query.
        public var target: String
        public var headers: [String: String]
        public var body: [UInt8]?

        public init(
            method: String,
            target: String,
            headers: [String: String] = [:],
            body: [UInt8]? = nil
        ) {
            self.method = method
            self.target = target
            self.headers = headers
            self.body = body
        }
    }

    public struct Response: Sendable {
        public var status: Int

        /// By their names in lower case.
        public var headers: [String: String]
        public var body: [UInt8]
    }

    /// Why a request got no response; the connection is closed afterwards.
    public enum Failure: Error, Equatable {
        /// The connection had ended before the request was written.
        case notSent
        case closed
        case timedOut
        case invalidResponse(String)
    }

    public let endpoint: Endpoint
    private let channel: any Channel
    private let session: NIOLoopBound<HTTP1Session>

    private init(
        _ endpoint: Endpoint,
        _ channel: any Channel,
        _ session: NIOLoopBound<HTTP1Session>
    ) {
        self.endpoint = endpoint
        self.channel = channel
        self.session = session
    }

    deinit { close() }

    /// Connects and sends `probe`, whose response proves that TLS works and the server speaks HTTP.
    public static func open(
        _ endpoint: Endpoint,
        access: ClientAccess,
        probe: Request
    ) async throws(ConnectionFailure) -> (connection: HTTP1Connection, response: Response) {
        let timeout = TimeAmount.seconds(access.timeoutSeconds)
        let authority = endpoint.authority
        let opened = try await endpoint.open(
            timeoutSeconds: access.timeoutSeconds,
            tls: access.tls,
            handshake: Endpoint.Handshake(accepts: { $0.starts(with: "HTTP/1.".utf8) })
        ) { HTTP1Session(authority: authority, probe: probe, timeout: timeout) }
        let connection = HTTP1Connection(endpoint, opened.channel, opened.session)
        switch await connection.response(after: { _ in }) {
        case .success(let response): return (connection, response)
        case .failure(.timedOut): throw ConnectionFailure(endpoint, .timedOut)
        case .failure(.invalidResponse): throw ConnectionFailure(endpoint, .unexpectedResponse)
        case .failure: throw ConnectionFailure(endpoint, .closed)
        }
    }

    public var isOpen: Bool { channel.isActive }

    /// Sends a request and waits for the whole response; cancelling the task closes the connection.
    public func send(_ request: Request, timeout: Duration) async -> Result<Response, Failure> {
        await response(after: { $0.send(request, timeout: TimeAmount(timeout)) })
    }

    public func close() { channel.close(promise: nil) }

    private func response(
        after start: @escaping @Sendable (HTTP1Session) -> Void
    ) async -> Result<Response, Failure> {
        let session = self.session
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                session.eventLoop.execute {
                    start(session.value)
                    session.value.wait { continuation.resume(returning: $0) }
                }
            }
        } onCancel: {
            self.close()
        }
    }
}
