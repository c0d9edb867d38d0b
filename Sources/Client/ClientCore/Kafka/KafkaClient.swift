public import MartletKafkaWire
internal import MartletBytes
internal import NIOCore

// Kafka's side of the client: any server that speaks Kafka's protocol, Martlet or another.
//
//   KafkaClient         nodes, connections, calls; topics and groups for administrators
//   KafkaProducer       records in: batches, each in its place once, whatever is tried again
//   KafkaConsumer       records out: all partitions of a topic or a group's share of them
//   GroupMembership     a place in a consumer group, by the classic protocol
//
// Whoever produces or consumes owns his producer or consumer and drives it by his calls: nothing runs
// behind his back. What decides is in values that know no connection: PartitionOutbox, RangeAssignment.

/// Connections to the nodes of a cluster, opened as they are needed.
public actor KafkaClient {
    nonisolated let access: ClientAccess
    private let endpoints: [Endpoint]
    private var connections: [Endpoint: BrokerConnection] = [:]
    private var nodes: [Int32: Endpoint] = [:]

    /// The leaders that `leader(of:)` has looked up.
    var knownLeaders: [TopicPartition: Int32] = [:]

    private init(_ endpoints: [Endpoint], _ access: ClientAccess) {
        self.endpoints = endpoints
        self.access = access
    }

    /// Runs `body` with a client whose connections are closed behind it, whatever comes of it.
    ///
    /// One of the endpoints must answer; it tells of the others.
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
        for _ in 0..<2 {
            do throws(KafkaClientError) {
                _ = try await metadata(of: [])
                return
            } catch {
                guard error == .connectionLost else { throw error }
                await close()
            }
        }
        throw access.user == nil && access.token == nil ? .loginRequired : .connectionLost
    }

    private func close() async {
        let open = connections
        connections = [:]
        for connection in open.values { await connection.close() }
    }

    /// One request, one answer, from the node of that number or from whichever answers.
    public func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32? = nil
    ) async throws(KafkaClientError) -> Response {
        let connection =
            if let node { try await connection(toNode: node) } else {
                try await anyConnection()
            }
        return try await connection.call(request)
    }

    /// The cluster's nodes, and these topics or all; learns where the nodes are.
    public func metadata(
        of topics: [String]?
    ) async throws(KafkaClientError) -> MetadataResponse {
        let request = MetadataRequest(
            topics: topics?.map { MetadataRequest.Topic(name: ByteSlice($0)) },
            allowAutoTopicCreation: false
        )
        let response: MetadataResponse = try await call(request)
        for broker in response.brokers {
            nodes[broker.nodeID] =
                access.transport?.endpoint(ofBroker: broker.nodeID)
                ?? Endpoint(host: broker.host, port: Int(broker.port))
        }
        return response
    }

    private func anyConnection() async throws(KafkaClientError) -> BrokerConnection {
        let opened = endpoints.compactMap { connections[$0] } + connections.values
        if let open = opened.first(where: \.isOpen) { return open }
        let known = nodes.values.filter { !endpoints.contains($0) }
        var failures: [ConnectionFailure] = []
        for endpoint in endpoints + known {
            do throws(KafkaClientError) {
                return try await connection(to: endpoint)
            } catch {
                guard case .connectionFailed(let more) = error else { throw error }
                failures += more
            }
        }
        throw .connectionFailed(failures)
    }

    private func connection(
        to endpoint: Endpoint
    ) async throws(KafkaClientError) -> BrokerConnection {
        if let open = connections[endpoint], open.isOpen { return open }
        let opened = try await open(endpoint)
        // Another call may have been as quick: one connection is enough.
        if let other = connections[endpoint], other.isOpen {
            await opened.close()
            return other
        }
        connections[endpoint] = opened
        return opened
    }

    private func open(_ endpoint: Endpoint) async throws(KafkaClientError) -> BrokerConnection {
        try await BrokerConnection.open(endpoint, access)
    }

    /// A connection of the caller's own, for requests that a node holds back: what comes behind them
    /// on a connection waits, too.
    func open(toNode node: Int32) async throws(KafkaClientError) -> BrokerConnection {
        try await open(endpoint(of: node))
    }

    /// Returns `previous`, a connection from `open(toNode:)`, or a new one if it is nil or closed.
    ///
    /// A broker closes a connection that exceeds a quota at its first request, without a response.
    /// So a replacement is tested, and one that is closed again and again is an error, not a retry.
    func reopen(
        _ previous: BrokerConnection?,
        toNode node: Int32
    ) async throws(KafkaClientError)
        -> BrokerConnection
    {
        guard let previous else { return try await open(toNode: node) }
        if previous.isOpen { return previous }
        let end = NIODeadline.now() + .seconds(access.timeoutSeconds)
        repeat {
            let opened = try await open(toNode: node)
            do throws(KafkaClientError) {
                let probe = MetadataRequest(topics: [], allowAutoTopicCreation: false)
                let _: MetadataResponse = try await opened.call(probe)
                return opened
            } catch {
                await opened.close()
                guard error == .connectionLost, await Pause.beforeNextTry() else { throw error }
            }
        } while NIODeadline.now() < end
        throw .refused(
            .policyViolation,
            "broker \(node) closes every further connection; a 'connections' quota is probably used up"
        )
    }

    /// The connection that all calls to the node share.
    func connection(toNode node: Int32) async throws(KafkaClientError) -> BrokerConnection {
        try await connection(to: endpoint(of: node))
    }

    private func endpoint(of node: Int32) throws(KafkaClientError) -> Endpoint {
        guard let endpoint = nodes[node] else {
            throw .refused(.leaderNotAvailable, "broker \(node) is not available")
        }
        return endpoint
    }

    /// Tries again while `body` fails for what passes by itself, an election above all.
    func persist<Value: Sendable>(
        _ body: () async throws(KafkaClientError) -> Value
    ) async throws(KafkaClientError) -> Value {
        let end = NIODeadline.now() + .seconds(access.timeoutSeconds)
        while true {
            do throws(KafkaClientError) {
                return try await body()
            } catch {
                guard error.isRetriable, NIODeadline.now() < end, await Pause.beforeNextTry() else {
                    throw error
                }
            }
        }
    }
}

/// What clients wait before they try again.
enum Pause {
    private static let milliseconds = 100

    /// False if the task is to end instead.
    static func beforeNextTry() async -> Bool {
        do {
            try await Task.sleep(for: .milliseconds(milliseconds))
            return true
        } catch {
            return false
        }
    }
}
