public import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Connections to the nodes of a cluster, opened as they are needed.
public actor KafkaClient: KafkaCluster {
    public nonisolated let leaders = PartitionLeaders()
    public nonisolated let timeoutMilliseconds: Int32
    private let access: ClientAccess
    private let endpoints: [Endpoint]
    private var connections: [Endpoint: BrokerConnection] = [:]
    private var nodes: [Int32: Endpoint] = [:]
    private let brokerSettings: BrokerSettings
    private var isBootstrapped = false
    private var isClosed = false

    /// Nil until the brokers are known to be Martlet's; Apache Kafka would log its question as an error.
    private var clusterCheck: SingleClusterCheck?

    /// The callers that wait for a connection which another caller is opening.
    private var connecting: [Endpoint: [CheckedContinuation<Opened, Never>]] = [:]

    /// The endpoints that have failed, oldest failure first; `anyConnection` tries them last.
    private var demoted: [Endpoint] = []

    /// Where the last request for any broker went.
    private var defaultEndpoint: Endpoint?

    private typealias Opened = Result<BrokerConnection, KafkaClientError>

    /// Creates a client that connects at its first call; its owner must `close()` it.
    public init(
        _ endpoints: [Endpoint],
        _ access: ClientAccess,
        _ settings: BrokerSettings = BrokerSettings()
    ) {
        self.endpoints = endpoints
        self.access = access
        timeoutMilliseconds = Int32(clamping: min(access.timeoutSeconds, Int64(Int32.max)) * 1_000)
        brokerSettings = settings
    }

    /// Runs `body` with a client and then closes its connections.
    ///
    /// One of the endpoints must answer; it reports the other brokers.
    public static func withConnection<Value>(
        to endpoints: [Endpoint],
        _ access: ClientAccess = ClientAccess(),
        _ body: (KafkaClient) async throws -> Value
    ) async throws -> Value {
        let client = KafkaClient(endpoints, access)
        do {
            try await client.bootstrap()
            let value = try await body(client)
            await client.close()
            return value
        } catch {
            await client.close()
            throw error
        }
    }

    /// Learns the cluster's brokers.
    ///
    /// A broker that requires a login answers ApiVersions and closes the connection at any other
    /// request. A broker that crashed in between would not do that twice.
    private func bootstrap() async throws(KafkaClientError) {
        guard !isBootstrapped else { return }
        for _ in 0..<2 {
            do throws(KafkaClientError) {
                let connection = try await anyConnection()
                let request = MetadataRequest(topics: [], allowAutoTopicCreation: false)
                let metadata: MetadataResponse = try await call(request, on: connection)
                if metadata.isFromMartlet, clusterCheck == nil {
                    clusterCheck = SingleClusterCheck()
                }
                try await verifyCluster()
                learn(from: metadata)
                isBootstrapped = true
                return
            } catch {
                guard error == .connectionLost, !Task.isCancelled else { throw error }
            }
        }
        let current = try await brokerSettings.currentAccess?() ?? access
        throw current.user == nil && current.token == nil ? .loginRequired : .connectionLost
    }

    private func verifyCluster() async throws(KafkaClientError) {
        do throws(ConnectionFailure) {
            try await clusterCheck?.verify(endpoints, access)
        } catch {
            throw .connectionFailed([error])
        }
    }

    /// Closes the shared connections, and opens no more.
    public func close() async {
        isClosed = true
        let open = connections
        connections = [:]
        for connection in open.values { await connection.close() }
    }

    public func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32?,
        versionLimit: Int16?
    ) async throws(KafkaClientError) -> Response {
        try await bootstrap()
        let connection =
            if let node { try await connection(toNode: node) } else {
                try await anyConnection()
            }
        let response: Response = try await call(request, on: connection, versionLimit: versionLimit)
        if let metadata = response as? MetadataResponse { learn(from: metadata) }
        if let found = response as? FindCoordinatorResponse, found.errorCode == .none,
            found.port > 0
        {
            learn(node: found.nodeID, host: found.host, port: found.port)
        }
        return response
    }

    public func send<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32,
        versionLimit: Int16?
    ) async throws(KafkaClientError) -> PendingResponse<Response> {
        let connection = try await connection(toNode: node)
        return connection.send(
            request,
            try connection.version(of: Request.api, atMost: versionLimit)
        )
    }

    private func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        on connection: BrokerConnection,
        versionLimit: Int16? = nil
    ) async throws(KafkaClientError) -> Response {
        do throws(KafkaClientError) {
            return try await connection.call(request, versionMax: versionLimit)
        } catch {
            // This includes a cancelled attempt, which is the only sign of a frozen broker.
            if error == .timedOut || error == .connectionLost {
                demote(connection.endpoint)
            }
            throw error
        }
    }

    private func learn(from response: MetadataResponse) {
        for broker in response.brokers {
            learn(node: broker.nodeID, host: broker.host, port: broker.port)
        }
    }

    private func learn(node: Int32, host: String, port: Int32) {
        let endpoint = Endpoint(host: host, port: Int(port))
        guard let old = nodes.updateValue(endpoint, forKey: node), old != endpoint else { return }
        demoted.removeAll { $0 == old }
        if connections[old]?.isOpen == false { connections[old] = nil }
    }

    public func switchDefaultBroker() {
        if let endpoint = defaultEndpoint.take() { demote(endpoint) }
    }

    private func demote(_ endpoint: Endpoint) {
        demoted.removeAll { $0 == endpoint }
        demoted.append(endpoint)
    }

    private func anyConnection() async throws(KafkaClientError) -> BrokerConnection {
        let all = endpoints + nodes.values.filter { !endpoints.contains($0) }
        let trusted = all.filter { !demoted.contains($0) }
        let open = trusted.first { connections[$0]?.isOpen == true }
        var failures: [ConnectionFailure] = []
        for endpoint in (open.map { [$0] } ?? trusted) + demoted {
            do throws(KafkaClientError) {
                let connection = try await connection(to: endpoint)
                defaultEndpoint = endpoint
                return connection
            } catch {
                if error.isRetriable { demote(endpoint) }
                guard case .connectionFailed(let more) = error else { throw error }
                failures += more
                if brokerSettings.isCancellable, Task.isCancelled { break }
            }
        }
        throw .connectionFailed(failures)
    }

    private func connection(
        to endpoint: Endpoint
    ) async throws(KafkaClientError) -> BrokerConnection {
        if let open = connections[endpoint], open.isOpen {
            // For callers that pipeline requests; `call` would do it too.
            try await open.renewLoginIfDue()
            return open
        }
        guard connecting[endpoint] == nil else {
            return try await withCheckedContinuation { connecting[endpoint]?.append($0) }.get()
        }
        connecting[endpoint] = []
        let opened: Opened
        do throws(KafkaClientError) {
            let connection = try await open(endpoint)
            connections[endpoint] = connection
            opened = .success(connection)
        } catch {
            opened = .failure(error)
        }
        for waiter in connecting.removeValue(forKey: endpoint) ?? [] {
            waiter.resume(returning: opened)
        }
        if isClosed { await close() }
        return try opened.get()
    }

    private func open(_ endpoint: Endpoint) async throws(KafkaClientError) -> BrokerConnection {
        guard !isClosed else { throw .unreachable("the client has shut down") }
        try await verifyCluster()
        do throws(KafkaClientError) {
            return try await BrokerConnection.open(endpoint, access, brokerSettings)
        } catch {
            // A cached token may have expired or been revoked; the next one is new.
            guard error.code == .saslAuthenticationFailed, brokerSettings.discardToken != nil else {
                throw error
            }
            return try await BrokerConnection.open(endpoint, access, brokerSettings)
        }
    }

    /// Opens a dedicated connection, for long polls, which delay all later responses of their connection.
    public func open(toNode node: Int32) async throws(KafkaClientError) -> BrokerConnection {
        try await open(endpoint(of: node))
    }

    /// Returns `previous`, a connection from `open(toNode:)`, or a new one if it is nil or closed.
    ///
    /// A broker closes a connection that exceeds a quota at its first request, without a response.
    /// So a replacement is tested, and one that is closed again and again is an error, not a retry.
    public nonisolated func reopen(
        _ previous: BrokerConnection?,
        toNode node: Int32
    ) async throws(KafkaClientError)
        -> BrokerConnection
    {
        guard let previous else { return try await open(toNode: node) }
        if previous.isOpen { return previous }
        var isRejected = false
        do throws(KafkaClientError) {
            return try await Retry.run(
                for: timeout,
                backoff: KafkaRetries.backoff,
                while: { _ in isRejected }
            ) { () async throws(KafkaClientError) in
                isRejected = false
                let opened = try await open(toNode: node)
                do throws(KafkaClientError) {
                    let probe = MetadataRequest(topics: [], allowAutoTopicCreation: false)
                    let _: MetadataResponse = try await opened.call(probe)
                    return opened
                } catch {
                    await opened.close()
                    isRejected = error == .connectionLost
                    throw error
                }
            }
        } catch {
            guard isRejected, !Task.isCancelled else { throw error }
            throw .refused(
                .policyViolation,
                "broker \(node) closes every further connection; a 'connections' quota is probably used up"
            )
        }
    }

    /// The connection that all calls to the node share.
    public func connection(toNode node: Int32) async throws(KafkaClientError) -> BrokerConnection {
        try await connection(to: endpoint(of: node))
    }

    private func endpoint(of node: Int32) throws(KafkaClientError) -> Endpoint {
        guard let endpoint = nodes[node] else {
            throw .refused(.leaderNotAvailable, "broker \(node) is not available")
        }
        return endpoint
    }
}
