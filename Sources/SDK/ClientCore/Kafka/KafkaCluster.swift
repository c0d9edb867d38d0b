public import MartletKafkaWire
public import MartletModel

/// Delivers typed requests to the brokers of a cluster.
///
/// ``KafkaClient`` does so over the network, and a node does so for its own features. Routing, retries and
/// error messages are in the components, such as ``topics``, which work with either.
public protocol KafkaCluster: Sendable {
    /// The timeout of one request, and the time for which an operation is retried.
    var timeoutMilliseconds: Int32 { get }

    var leaders: PartitionLeaders { get }

    /// Sends a request at most once, to any broker if `node` is nil, and returns its response.
    ///
    /// A `versionLimit` replaces the API's `preferredVersion`.
    func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32?,
        versionLimit: Int16?
    ) async throws(KafkaClientError) -> Response

    /// Like `call`, without waiting for the response; a broker starts requests in the order of sending.
    func send<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32,
        versionLimit: Int16?
    ) async throws(KafkaClientError) -> PendingResponse<Response>

    /// Sends further requests that any broker can answer to another one.
    ///
    /// A broker that is cut off from its peers keeps responding, but with stale leaders and coordinators.
    func switchDefaultBroker() async
}

extension KafkaCluster {
    public var topics: KafkaTopics { KafkaTopics(cluster: self) }
    public var partitions: KafkaPartitions { KafkaPartitions(cluster: self) }
    public var groups: KafkaGroups { KafkaGroups(cluster: self) }
    public var settings: KafkaSettings { KafkaSettings(cluster: self) }

    public func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at node: Int32? = nil
    ) async throws(KafkaClientError) -> Response {
        try await call(request, at: node, versionLimit: nil)
    }

    /// Describes the brokers and these topics, or all topics if `topics` is nil.
    public func metadata(
        of topics: [String]?,
        at node: Int32? = nil
    ) async throws(KafkaClientError) -> MetadataResponse {
        let request = MetadataRequest(
            topics: topics?.map { MetadataRequest.Topic(name: ByteSlice($0)) },
            allowAutoTopicCreation: false
        )
        return try await call(request, at: node)
    }

    /// Asks once for the coordinator of a group or transactional ID.
    public func locateCoordinator(
        of key: String,
        isTransactional: Bool = false
    ) async throws(KafkaClientError) -> Int32 {
        try await locateCoordinator(ofID: ByteSlice(key), isTransactional: isTransactional)
    }

    /// As `locateCoordinator(of:isTransactional:)`, for an ID that need not be UTF-8.
    public func locateCoordinator(
        ofID key: ByteSlice,
        isTransactional: Bool = false
    ) async throws(KafkaClientError) -> Int32 {
        let response: FindCoordinatorResponse = try await call(
            FindCoordinatorRequest(key: key, keyType: isTransactional ? 1 : 0)
        )
        let subject = "\(isTransactional ? "transactional ID" : "group") '\(key.text)'"
        try response.errorCode.check(response.errorMessage, about: subject)
        return response.nodeID
    }

    /// Sends each broker its request at once, and omits the brokers that do not answer.
    func callAvailable<Request: KafkaMessage, Response: KafkaMessage>(
        _ requests: [Int32: Request],
        versionLimit: Int16? = nil
    ) async -> [Int32: Response] {
        await withTaskGroup(of: (Int32, Response?).self) { group in
            for (broker, request) in requests.sorted(by: { $0.key < $1.key }) where broker >= 0 {
                group.addTask {
                    let response: Response? = try? await self.call(
                        request,
                        at: broker,
                        versionLimit: versionLimit
                    )
                    return (broker, response)
                }
            }
            var responses: [Int32: Response] = [:]
            for await (broker, response) in group { responses[broker] = response }
            return responses
        }
    }
}

/// The response to a request that has been sent.
public struct PendingResponse<Response: Sendable>: Sendable {
    private let results = AsyncStream.makeStream(of: Result<Response, KafkaClientError>.self)

    public init() {}

    public func complete(with result: Result<Response, KafkaClientError>) {
        results.continuation.yield(result)
    }

    /// Waits for the response, once; cancellation throws `connectionLost`, because the outcome is unknown.
    public func get() async throws(KafkaClientError) -> Response {
        for await result in results.stream { return try result.get() }
        throw .connectionLost
    }
}

extension MetadataResponse {
    /// Apache Kafka's cluster IDs are not numbers.
    public var isFromMartlet: Bool {
        let id: String? = clusterID
        return id.flatMap { UInt64($0, radix: 16) } != nil
    }
}
