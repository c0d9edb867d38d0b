public import MartletEtcdWire
public import MartletModel
internal import NIOCore

/// One connection to a node's etcd port, which calls and streams share.
///
/// It neither reconnects nor retries; `CoordinationClient` adds that.
public struct EtcdClient: KeyspaceAPI {
    private let channel: any Channel
    private let session: NIOLoopBound<ClientSession>
    private let timeoutSeconds: Int64
    private let user: ClientAccess.User?

    /// Connects to the first endpoint that responds, and logs in if `access` has a user.
    ///
    /// All calls use `keyspace`; nil means the default keyspace. Endpoints of two clusters are an error.
    public static func connect(
        to endpoints: [Endpoint],
        keyspace: String? = nil,
        _ access: ClientAccess = ClientAccess()
    ) async throws(ClientError) -> EtcdClient {
        var failures: [ConnectionFailure] = []
        for endpoint in endpoints {
            let client: EtcdClient
            do throws(ConnectionFailure) {
                client = try await open(endpoint, keyspace, access)
            } catch {
                failures.append(error)
                continue
            }
            do throws(ConnectionFailure) {
                let responsive = endpoints.filter { each in
                    !failures.contains { $0.endpoint == each }
                }
                try await SingleClusterCheck().verify(responsive, access)
            } catch {
                await client.close()
                throw .connectionFailed([error])
            }
            do throws(ClientError) {
                if let user = access.user { try await client.logIn(as: user) }
                return client
            } catch {
                await client.close()
                // Every other node would reject the login too.
                if case .refused = error { throw error }
                failures.append(ConnectionFailure(endpoint, .network("login failed: \(error)")))
            }
        }
        throw .connectionFailed(failures)
    }

    /// Runs `body` with a connection, and closes it afterwards.
    public static func withConnection<Value>(
        to endpoints: [Endpoint],
        keyspace: String? = nil,
        _ access: ClientAccess = ClientAccess(),
        _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        let client = try await connect(to: endpoints, keyspace: keyspace, access)
        do {
            let value = try await body(client)
            await client.close()
            return value
        } catch {
            await client.close()
            throw error
        }
    }

    private static func open(
        _ endpoint: Endpoint,
        _ keyspace: String?,
        _ access: ClientAccess
    ) async throws(ConnectionFailure) -> EtcdClient {
        let authority = endpoint.authority
        let opened = try await endpoint.open(
            timeoutSeconds: access.timeoutSeconds,
            tls: access.tls,
            handshake: .http2
        ) {
            ClientSession(authority: authority, keyspace: keyspace, bearer: access.token)
        }
        return EtcdClient(
            channel: opened.channel,
            session: opened.session,
            timeoutSeconds: access.timeoutSeconds,
            user: access.user
        )
    }

    /// Replaces the token by a cluster user's, which is valid in every keyspace; false without a user.
    ///
    /// A keyspace's own user of the same name takes precedence, so the login selects one that cannot exist.
    package func logInAsClusterUser() async throws(ClientError) -> Bool {
        guard let user else { return false }
        let request = AuthenticateRequest(name: user.name, password: user.password)
        let response: AuthenticateResponse = try await call(.authenticate, request, keyspace: "-")
        let (session, token) = (session, ByteSlice(response.token))
        channel.eventLoop.execute { session.value.token = token }
        return true
    }

    /// Obtains a token and sends it with every later call.
    private func logIn(as user: ClientAccess.User) async throws(ClientError) {
        let token = try await token(of: user)
        let session = session
        channel.eventLoop.execute { session.value.token = token }
    }

    /// Logs in and returns the token, which expires after some minutes without use.
    ///
    /// Returns nil if authentication is disabled, so that the same credentials work before and after
    /// it is enabled.
    public func token(of user: ClientAccess.User) async throws(ClientError) -> ByteSlice? {
        do throws(ClientError) {
            let response: AuthenticateResponse = try await call(
                .authenticate,
                AuthenticateRequest(name: user.name, password: user.password)
            )
            return ByteSlice(response.token)
        } catch {
            guard error.reason == .authenticationDisabled else { throw error }
            return nil
        }
    }

    /// Sends one request and returns its response; `keyspace` overrides the connection's.
    public func call<Request: WireMessage, Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: Request,
        keyspace: String? = nil
    ) async throws(ClientError) -> Response {
        try await call(method, request, options: CallOptions(keyspace: keyspace))
    }

    /// Sends one request and returns its response.
    public func call<Request: WireMessage, Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: Request,
        options: CallOptions
    ) async throws(ClientError) -> Response {
        let kind = ClientSession.Kind.unary(timeout: options.timeout ?? .seconds(timeoutSeconds))
        var response: Response?
        for await answer in start(method, request.encoded, kind, options) {
            switch answer {
            case .message(let bytes, _): response = try Self.decode(bytes)
            case .failed(let error): throw error
            case .idle, .overflow: continue
            }
        }
        if let response { return response }
        throw Task.isCancelled ? .cancelled : .invalidResponse("the response has no message")
    }

    @discardableResult
    public func call<Request: EtcdRequest>(
        _ request: Request,
        options: CallOptions
    ) async throws(ClientError) -> Request.Response {
        try await call(Request.method, request, options: options)
    }

    public func stream<Request: EtcdRequest>(
        _ request: Request,
        followedBy second: Request?,
        _ receive: (Request.Response) async throws -> Void
    ) async throws {
        let answers = start(
            Request.method,
            request.encoded,
            followedBy: second?.encoded,
            .blockingStream,
            CallOptions()
        )
        let session = session
        for await answer in answers {
            switch answer {
            case .message(let bytes, let stream):
                try await receive(Self.decode(bytes))
                channel.eventLoop.execute { session.value.taken(bytes.count, of: stream) }
            case .failed(let error): throw error
            case .idle, .overflow: continue
            }
        }
        guard !Task.isCancelled else { throw ClientError.cancelled }
    }

    public func openWatch(
        _ request: WatchRequest,
        options: CallOptions,
        idleInterval: Duration
    ) -> any WatchResponses {
        let kind = ClientSession.Kind.resumableStream(idleInterval: idleInterval)
        return EtcdStream(session, start(.watch, request.encoded, kind, options))
    }

    private func start(
        _ method: EtcdMethod,
        _ message: ByteSlice,
        followedBy second: ByteSlice? = nil,
        _ kind: ClientSession.Kind,
        _ options: CallOptions
    ) -> AsyncStream<ClientSession.Answer> {
        let (answers, continuation) = AsyncStream.makeStream(of: ClientSession.Answer.self)
        let session = session
        channel.eventLoop.execute {
            session.value.start(method, message, followedBy: second, kind, options, continuation)
        }
        return answers
    }

    static func decode<Response: WireMessage>(
        _ bytes: ByteSlice
    ) throws(ClientError) -> Response {
        do throws(DecodeError) {
            return try Response(decoding: bytes)
        } catch {
            throw .invalidResponse("\(error)")
        }
    }

    /// Whether the connection has not been closed by either side.
    public var isOpen: Bool { channel.isActive }

    /// Ends the streams now and the connection after its last unary call, without waiting for either.
    public func drain() {
        let session = session
        channel.eventLoop.execute { session.value.drain() }
    }

    public func close() async {
        // A connection that is closed already is as good.
        _ = try? await channel.close()
    }
}
