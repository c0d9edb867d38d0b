public import MartletKafkaWire
internal import MartletBytes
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

    /// The versions that the node serves, by the numbers of APIs.
    private var versions: [Int16: ClosedRange<Int16>] = [:]

    /// Connects and logs in; `access` has the timeout of requests.
    static func open(
        _ endpoint: Endpoint,
        _ access: ClientAccess,
        _ settings: BrokerSettings = BrokerSettings()
    ) async throws(KafkaClientError) -> BrokerConnection {
        let current = try await settings.currentAccess?() ?? access
        let request = frame(APIVersionsRequest(), 0, settings.clientID)
        // Longer than the handshake's timeout, which must be the one that reports a silent server.
        let timeout = TimeAmount.seconds(current.timeoutSeconds + 1)
        var connection: BrokerConnection
        do throws(ConnectionFailure) {
            let opened = try await endpoint.open(
                timeoutSeconds: current.timeoutSeconds,
                tls: current.tls,
                transport: current.transport,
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
        let served: APIVersionsResponse = try Self.response(in: answer.get(), 0)
        try served.errorCode.check(about: "ApiVersions")
        for api in served.apiKeys where api.minVersion <= api.maxVersion {
            versions[api.apiKey] = api.minVersion...api.maxVersion
        }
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
    var hasDelegationTokens: Bool { versions[38] != nil }

    /// Fails the requests in flight and starts to close the connection.
    ///
    /// It does not wait for the TLS shutdown, which a frozen broker would never complete.
    public func close() async {
        let session = session
        try? await channel.eventLoop.submit { session.value.end(.connectionLost) }.get()
    }

    /// The latest version that both sides speak; `limit` replaces the client's usual one.
    public func version(
        of api: KafkaAPI,
        atMost limit: Int16? = nil
    ) throws(KafkaClientError) -> Int16 {
        let ours = api.versions.lowerBound...(limit ?? api.lastVersionSpoken)
        guard let theirs = versions[api.rawValue], theirs.overlaps(ours) else {
            throw .refused(
                .unsupportedVersion,
                "\(endpoint.authority) supports no version of \(api.name) that this client does"
            )
        }
        return min(ours.upperBound, theirs.upperBound)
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
        let (results, continuation) = AsyncStream.makeStream(
            of: Result<Response, KafkaClientError>.self
        )
        post(request, version, heldFor: milliseconds) { continuation.yield($0) }
        return try (await results.first { _ in true } ?? .failure(.connectionLost)).get()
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
        let session = session
        send(request, version, heldFor: milliseconds) { answer in
            do throws(KafkaClientError) {
                let response: Response = try Self.response(in: answer.get(), version)
                if let pause = (response as? any ThrottledResponse)?.throttleTimeMs, pause > 0 {
                    session.value.throttle(for: .milliseconds(Int64(min(pause, Self.throttleMax))))
                }
                completion(.success(response))
            } catch {
                completion(.failure(error))
            }
        }
    }

    /// Like `post`, but leaves decoding the response to the caller.
    func send(
        _ request: some KafkaMessage,
        _ version: Int16,
        heldFor milliseconds: Int32 = 0,
        answer: @escaping @Sendable (KafkaSession.Answer) -> Void
    ) {
        let frame = Self.frame(request, version, settings.clientID)
        let (session, isLogin) = (session, type(of: request).api.isLogin)
        let timeout = TimeAmount.seconds(access.timeoutSeconds) + .milliseconds(Int64(milliseconds))
        channel.eventLoop.execute {
            session.value.send(frame, timeout: timeout, isLogin: isLogin, answer: answer)
        }
    }

    func setLoggingIn(_ isLoggingIn: Bool) {
        let session = session
        channel.eventLoop.execute { session.value.setLoggingIn(isLoggingIn) }
    }

    private static func frame(
        _ request: some KafkaMessage,
        _ version: Int16,
        _ clientID: String
    ) -> [ByteSlice] {
        var writer = KafkaWriter()
        let header = KafkaRequestHeader(
            api: type(of: request).api,
            version: version,
            correlationID: 0,
            clientID: ByteSlice(clientID)
        )
        writer.request(request, header)
        return writer.take()
    }

    static func response<Response: KafkaMessage>(
        in frame: ByteSlice,
        _ version: Int16
    ) throws(KafkaClientError) -> Response {
        var reader = KafkaReader(frame)
        reader.screensText = false
        do throws(DecodeError) {
            _ = try reader.responseHeader(of: Response.api, version: version)
            return try Response(decoding: &reader, version: version)
        } catch {
            throw .invalidResponse("\(Response.api.name): \(error)")
        }
    }
}

extension KafkaAPI {
    fileprivate var isLogin: Bool { self == .saslHandshake || self == .saslAuthenticate }

    /// Later ones name topics by their identity, or ask about many groups at once, and tell this
    /// client nothing more.
    fileprivate var lastVersionSpoken: Int16 {
        switch self {
        case .produce, .fetch: 12
        case .offsetCommit, .joinGroup: 9
        case .offsetFetch: 7
        case .findCoordinator: 3
        case .syncGroup, .deleteTopics: 5
        case .heartbeat: 3
        case .leaveGroup: 2
        default: versions.upperBound
        }
    }
}
