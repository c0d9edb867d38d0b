internal import MartletBytes
internal import MartletKafkaWire
internal import NIOCore

/// A connection to a broker whose API versions are known.
struct BrokerConnection: Sendable {
    let endpoint: Endpoint
    private let channel: any Channel
    private let session: NIOLoopBound<KafkaSession>
    private let timeoutSeconds: Int64

    /// The versions that the node serves, by the numbers of APIs.
    private var versions: [Int16: ClosedRange<Int16>] = [:]

    static func open(
        _ endpoint: Endpoint,
        _ access: ClientAccess
    ) async throws(KafkaClientError) -> BrokerConnection {
        let request = frame(APIVersionsRequest(), 0)
        // Longer than the handshake's timeout, which must be the one that reports a silent server.
        let timeout = TimeAmount.seconds(access.timeoutSeconds + 1)
        var connection: BrokerConnection
        do throws(ConnectionFailure) {
            let opened = try await endpoint.open(
                timeoutSeconds: access.timeoutSeconds,
                tls: access.tls,
                transport: access.transport,
                // The response has a size and then the first correlation ID, 1.
                handshake: Endpoint.Handshake { $0[4..<8] == [0, 0, 0, 1] }
            ) {
                KafkaSession(opening: (request, timeout))
            }
            connection = BrokerConnection(
                endpoint: endpoint,
                channel: opened.channel,
                session: opened.session,
                timeoutSeconds: access.timeoutSeconds
            )
        } catch {
            throw .connectionFailed([error])
        }
        let (session, loop) = (connection.session, connection.channel.eventLoop)
        let answers = try? await loop.submit { session.value.openingAnswer }.get()
        let answer = await answers?.first { _ in true } ?? .failure(.connectionLost)
        let served: APIVersionsResponse = try response(in: answer.get(), 0)
        try served.errorCode.check(about: "ApiVersions")
        for api in served.apiKeys where api.minVersion <= api.maxVersion {
            connection.versions[api.apiKey] = api.minVersion...api.maxVersion
        }
        if let user = access.user {
            try await connection.authenticate(as: user)
        } else if let token = access.token {
            try await connection.authenticate(with: token)
        }
        return connection
    }

    private init(
        endpoint: Endpoint,
        channel: any Channel,
        session: NIOLoopBound<KafkaSession>,
        timeoutSeconds: Int64
    ) {
        self.endpoint = endpoint
        self.channel = channel
        self.session = session
        self.timeoutSeconds = timeoutSeconds
    }

    var isOpen: Bool { channel.isActive }

    func close() async {
        // Whoever closed it first, it is closed.
        try? await channel.close()
    }

    /// The latest version that both sides speak; `limit` replaces the client's usual one.
    func version(of api: KafkaAPI, atMost limit: Int16? = nil) throws(KafkaClientError) -> Int16 {
        let ours = api.versions.lowerBound...(limit ?? api.lastVersionSpoken)
        guard let theirs = versions[api.rawValue], theirs.overlaps(ours) else {
            throw .refused(
                .unsupportedVersion,
                "\(endpoint.authority) supports no version of \(api.name) that this client does"
            )
        }
        return min(ours.upperBound, theirs.upperBound)
    }

    /// One request, one answer; `milliseconds` is how long the node may hold it back.
    func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        heldFor milliseconds: Int32 = 0
    ) async throws(KafkaClientError) -> Response {
        let version = try version(of: Request.api)
        let answer = await withCheckedContinuation { continuation in
            send(request, version, heldFor: milliseconds) { continuation.resume(returning: $0) }
        }
        return try Self.response(in: answer.get(), version)
    }

    /// Sends a request; `answer` hears once, on the connection's loop, what came of it.
    func send(
        _ request: some KafkaMessage,
        _ version: Int16,
        heldFor milliseconds: Int32 = 0,
        answer: @escaping @Sendable (KafkaSession.Answer) -> Void
    ) {
        let frame = Self.frame(request, version)
        let session = session
        let timeout = TimeAmount.seconds(timeoutSeconds) + .milliseconds(Int64(milliseconds))
        channel.eventLoop.execute { session.value.send(frame, timeout: timeout, answer: answer) }
    }

    private static func frame(_ request: some KafkaMessage, _ version: Int16) -> [ByteSlice] {
        var writer = KafkaWriter()
        let header = KafkaRequestHeader(
            api: type(of: request).api,
            version: version,
            correlationID: 0,
            clientID: "martlet"
        )
        writer.request(request, header)
        return writer.take()
    }

    static func response<Response: KafkaMessage>(
        in frame: ByteSlice,
        _ version: Int16
    ) throws(KafkaClientError) -> Response {
        var reader = KafkaReader(frame)
        do throws(DecodeError) {
            _ = try reader.responseHeader(of: Response.api, version: version)
            return try Response(decoding: &reader, version: version)
        } catch {
            throw .invalidResponse("\(Response.api.name): \(error)")
        }
    }
}

extension KafkaAPI {
    /// Later ones name topics by their identity, or ask about many groups at once, and tell this
    /// client nothing more.
    fileprivate var lastVersionSpoken: Int16 {
        switch self {
        case .produce, .fetch: 12
        case .offsetCommit: 9
        case .offsetFetch: 7
        case .findCoordinator: 3
        case .joinGroup, .deleteTopics: 5
        case .syncGroup, .heartbeat: 3
        case .leaveGroup: 2
        default: versions.upperBound
        }
    }
}
