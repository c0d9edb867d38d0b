public import MartletKafkaWire
internal import MartletModel
internal import NIOCore
internal import Synchronization

/// A connection to a broker whose API versions are known.
public struct BrokerConnection: Sendable {
    /// What the copies of a connection share.
    final class Shared: Sendable {
        let hasEnded = Atomic(false)

        /// The login to renew; nil if it does not expire, or is being renewed.
        let login = Mutex<(renewal: NIODeadline, token: ClientAccess.BearerToken?)?>(nil)
    }

    /// The longest pause that a broker's throttle time causes, in milliseconds.
    private static let throttleMax: Int32 = 300_000

    let endpoint: Endpoint
    let access: ClientAccess
    let settings: BrokerSettings
    let shared = Shared()
    private let channel: any Channel
    private let session: NIOLoopBound<KafkaSession>

    private var versions = BrokerVersions()

    /// Connects and logs in; `access` has the timeout of requests.
    static func open(
        _ endpoint: Endpoint,
        _ access: ClientAccess,
        _ settings: BrokerSettings = BrokerSettings()
    ) async throws(KafkaClientError) -> BrokerConnection {
        let current = try await settings.currentAccess?() ?? access
        let request = APIVersionsRequest().frame(version: 0, clientID: settings.clientID)
        // Longer than the handshake's timeout, which must be the one that reports a silent server.
        let timeout = TimeAmount.seconds(current.timeoutSeconds + 1)
        var connection: BrokerConnection
        do throws(ConnectionFailure) {
            let opened = try await endpoint.open(
                timeoutSeconds: current.timeoutSeconds,
                tls: current.tls,
                // The response has a size and then the first correlation ID, 1.
                handshake: Endpoint.Handshake { $0[4..<8] == [0, 0, 0, 1] }
            ) { KafkaSession(opening: (request, timeout)) }
            connection = BrokerConnection(
                endpoint: endpoint,
                access: access,
                settings: settings,
                channel: opened.channel,
                session: opened.session
            )
        } catch {
            throw .connectionFailed([error])
        }
        do throws(KafkaClientError) {
            try await connection.negotiateVersions()
            try await connection.logIn(with: current)
        } catch {
            await connection.close()
            throw error
        }
        return connection
    }

    private mutating func negotiateVersions() async throws(KafkaClientError) {
        let (channel, session, shared) = (channel, session, shared)
        let answers = try? await channel.eventLoop.submit {
            session.value.onEnd = { shared.hasEnded.store(true, ordering: .relaxed) }
            // Fetch responses have megabytes, and NIO's default reads 64 KiB at a time.
            let allocator = AdaptiveRecvByteBufferAllocator(
                minimum: 1 << 10,
                initial: 4 << 10,
                maximum: 512 << 10
            )
            try? channel.syncOptions?.setOption(.recvAllocator, value: allocator)
            return session.value.openingAnswer
        }.get()
        let answer = await answers?.first { _ in true } ?? .failure(.connectionLost)
        let served = try APIVersionsResponse(frame: answer.get(), version: 0)
        try served.errorCode.check(about: "ApiVersions")
        versions = BrokerVersions(served)
    }

    private init(
        endpoint: Endpoint,
        access: ClientAccess,
        settings: BrokerSettings,
        channel: any Channel,
        session: NIOLoopBound<KafkaSession>
    ) {
        self.endpoint = endpoint
        self.access = access
        self.settings = settings
        self.channel = channel
        self.session = session
    }

    public var isOpen: Bool { channel.isActive && !shared.hasEnded.load(ordering: .relaxed) }

    /// Whether the broker lists CreateDelegationToken, as Apache Kafka does and Martlet does not.
    var hasDelegationTokens: Bool { versions.ranges[38] != nil }

    /// Fails the requests in flight and starts to close the connection.
    ///
    /// It does not wait for the TLS shutdown, which a frozen broker would never complete.
    public func close() async {
        let session = session
        try? await channel.eventLoop.submit { session.value.end(.connectionLost) }.get()
    }

    /// The latest version that both sides support; `limit` replaces the API's `preferredVersion`.
    public func version(
        of api: KafkaAPI,
        atMost limit: Int16? = nil
    ) throws(KafkaClientError) -> Int16 {
        try versions.latest(of: api, atMost: limit, on: endpoint.authority)
    }

    /// Sends a request and returns its response; `milliseconds` is how long the broker may delay it.
    public func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        heldFor milliseconds: Int32 = 0,
        versionMax: Int16? = nil
    ) async throws(KafkaClientError) -> Response {
        let version = try version(of: Request.api, atMost: versionMax)
        if settings.isCancellable, Task.isCancelled { throw .unreachable("the task was cancelled") }
        if !Request.api.isLogin { try await renewLoginIfDue() }
        guard settings.isCancellable else {
            let result: Result<Response, KafkaClientError> = await withCheckedContinuation {
                waiter in
                post(request, version, heldFor: milliseconds) { waiter.resume(returning: $0) }
            }
            return try result.get()
        }
        return try await send(request, version, heldFor: milliseconds).get()
    }

    /// Like `post`, for a caller that awaits the response later.
    func send<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        _ version: Int16,
        heldFor milliseconds: Int32 = 0
    ) -> PendingResponse<Response> {
        let response = PendingResponse<Response>()
        post(request, version, heldFor: milliseconds) { response.complete(with: $0) }
        return response
    }

    /// Sends a request without waiting, and calls `completion` once, on the connection's event loop.
    ///
    /// The caller must call `renewLoginIfDue()` first.
    public func post<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        _ version: Int16,
        heldFor milliseconds: Int32 = 0,
        completion: @escaping @Sendable (Result<Response, KafkaClientError>) -> Void
    ) {
        let frame = request.frame(version: version, clientID: settings.clientID)
        let (session, isLogin) = (session, type(of: request).api.isLogin)
        let timeout = TimeAmount.seconds(access.timeoutSeconds) + .milliseconds(Int64(milliseconds))
        let decode: @Sendable (KafkaSession.Answer) -> Void = { answer in
            do throws(KafkaClientError) {
                let response = try Response(frame: answer.get(), version: version)
                if let pause = (response as? any ThrottledResponse)?.throttleTimeMs, pause > 0 {
                    session.value.throttle(for: .milliseconds(Int64(min(pause, Self.throttleMax))))
                }
                completion(.success(response))
            } catch {
                completion(.failure(error))
            }
        }
        channel.eventLoop.execute {
            session.value.send(frame, timeout: timeout, isLogin: isLogin, answer: decode)
        }
    }

    func setLoggingIn(_ isLoggingIn: Bool) {
        let session = session
        channel.eventLoop.execute { session.value.setLoggingIn(isLoggingIn) }
    }
}

extension KafkaAPI {
    fileprivate var isLogin: Bool { self == .saslHandshake || self == .saslAuthenticate }
}
