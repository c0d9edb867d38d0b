public import MartletEtcdWire
public import MartletBytes
internal import MartletKeyspaceModel
internal import NIOCore

// Client: the etcd API for Swift programs and for the command line.
//
// One connection to the first endpoint that answers; calls and streams share it. Missing here:
// reconnecting, balancing over endpoints, retry budgets, leases that keep themselves alive.

/// A connection to a node.
public struct EtcdClient: Sendable {
    private let channel: any Channel
    private let session: NIOLoopBound<ClientSession>
    private let timeoutSeconds: Int64
    private let user: ClientAccess.User?

    /// Connects to the first endpoint that responds, and logs in if `access` has a user.
    ///
    /// All calls use `keyspace`; nil means the default keyspace.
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
            transport: access.transport,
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
            guard case .refused(_, "etcdserver: authentication is not enabled") = error else {
                throw error
            }
            return nil
        }
    }

    /// One request, one answer; `keyspace` overrides the connection's.
    public func call<Request: WireMessage, Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: Request,
        keyspace: String? = nil
    ) async throws(ClientError) -> Response {
        let message = request.encoded
        let (answers, continuation) = AsyncStream.makeStream(of: ClientSession.Answer.self)
        let session = session
        let nanoseconds = timeoutSeconds * 1_000_000_000
        channel.eventLoop.execute {
            session.value.start(
                method,
                message,
                keyspace: keyspace,
                endsRequest: true,
                timeoutNanoseconds: nanoseconds,
                continuation
            )
        }
        var response: Response?
        for await answer in answers {
            switch answer {
            case .message(let bytes, _): response = try Self.decode(bytes)
            case .failed(let error): throw error
            }
        }
        guard let response else { throw .invalidResponse("the response has no message") }
        return response
    }

    /// One request, and answers until `receive` throws or the server ends the stream.
    ///
    /// A method that takes a stream of requests has no end of them; any other has one. What
    /// `receive` has not taken is bounded: a slow one slows the server down. `second` is sent right
    /// after the request, for a method that takes a stream of them.
    public func stream<Request: WireMessage, Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: Request,
        followedBy second: Request? = nil,
        _ receive: (Response) async throws -> Void
    ) async throws {
        let (message, second) = (request.encoded, second?.encoded)
        let (answers, continuation) = AsyncStream.makeStream(of: ClientSession.Answer.self)
        let session = session
        channel.eventLoop.execute {
            session.value.start(
                method,
                message,
                followedBy: second,
                endsRequest: !method.streamsRequests,
                timeoutNanoseconds: nil,
                continuation
            )
        }
        for await answer in answers {
            switch answer {
            case .message(let bytes, let stream):
                let response: Response = try Self.decode(bytes)
                try await receive(response)
                channel.eventLoop.execute { session.value.taken(bytes.count, of: stream) }
            case .failed(let error): throw error
            }
        }
    }

    private static func decode<Response: WireMessage>(
        _ bytes: ByteSlice
    ) throws(ClientError) -> Response {
        do throws(DecodeError) {
            return try Response(decoding: bytes)
        } catch {
            throw .invalidResponse("\(error)")
        }
    }

    public func close() async {
        // A connection that is closed already is as good.
        _ = try? await channel.close()
    }
}
