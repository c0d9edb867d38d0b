public import MartletClientCore
public import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletNodeRuntime

/// Uses the cluster from inside a node, on behalf of one caller.
///
/// Its operations are authorized, charged and audited like those of a network client with that identity
/// and address (docs/design/administration.md).
public struct NodeClient: Sendable {
    let node: LocalNode
    var caller: InternalCaller

    /// A client that manages the topics of another tenant, if its caller is a cluster admin.
    public func delegate(in tenant: TenantID) -> NodeClient {
        var client = self
        client.caller.identity = caller.identity.delegate(in: tenant)
        return client
    }

    /// Runs an operation, and fails with the error that a protocol client would get for it.
    @discardableResult
    public func perform<Operation: AdminOperation>(
        _ operation: Operation
    ) async throws -> Operation.Output {
        let isOfTopics = operation is any TopicOperation
        return try await node.onHomeShard { home, reply in
            let topics = isOfTopics ? home.streams.topicHost(for: caller) : nil
            if isOfTopics, topics == nil { return reply(.failure(KafkaClientError.loginRequired)) }
            home.front(AdministrationFront.self).perform(
                operation,
                as: caller.identity,
                from: caller.host,
                topics: topics
            ) { result in
                reply(result.mapError { Self.failure($0, isOfTopics: isOfTopics) })
            }
        }
    }

    /// Fails as ``perform(_:)`` would if `image` were the metadata, or returns the image after the operation.
    ///
    /// It commits nothing, and asks no other node. The image stays as it is if the operation must first
    /// purge the trash.
    public func rehearse<Operation: AdminOperation>(
        _ operation: Operation,
        on image: MetadataImage
    ) async throws -> MetadataImage {
        let isOfTopics = operation is any TopicOperation
        return try await node.onHomeShard { home, reply in
            let topics = isOfTopics ? home.streams.topicHost(for: caller) : nil
            if isOfTopics, topics == nil { return reply(.failure(KafkaClientError.loginRequired)) }
            let result = home.front(AdministrationFront.self).rehearse(
                operation,
                on: image,
                as: caller.identity,
                from: caller.host,
                topics: topics
            )
            reply(result.mapError { Self.failure($0, isOfTopics: isOfTopics) })
        }
    }

    private static func failure(_ error: OperationError, isOfTopics: Bool) -> any Error {
        if let rejection = error.rejection { return rejection }
        guard isOfTopics else { return ClientError(error) }
        return KafkaClientError.refused(error.kafka.code, error.kafka.message)
    }

    /// The operations on one of the caller's keyspaces, wherever its replicas are; nil selects the default.
    ///
    /// `timeout` applies to each call, and not to streams. It throws `LoginError` if the caller's login
    /// has ended; each call checks that again. For `isLarge`, see `DirectRequest`.
    public func keyspace(
        _ name: String? = nil,
        timeout: Duration = .seconds(10),
        isLarge: Bool = false
    ) async throws -> any KeyspaceAPI {
        try await requireValidLogin()
        return NodeKeyspace(client: self, name: name, timeout: timeout, isLarge: isLarge)
    }

    /// The operations on members, tenants and diagnostics, which select no keyspace.
    public func cluster(timeout: Duration = .seconds(10)) async throws -> any KeyspaceAPI {
        try await keyspace(nil, timeout: timeout)
    }

    func requireValidLogin() async throws {
        if caller.identity.proof != nil,
            let rejection = await node.metadata()?.rejection(of: caller.identity)
        {
            throw rejection
        }
    }
}

extension ClientError {
    init(_ error: OperationError) {
        let isThrottled =
            error.refusal == .tooManyRequests || error.kafka.code == .throttlingQuotaExceeded
        let message = isThrottled ? "etcdserver: too many requests" : "martlet: \(error.message)"
        let code = error.kind.rawValue
        let reason = isThrottled ? .throttled : FailureReason(code: code)
        self = .refused(EtcdStatus(reason, code: code, message: message))
    }
}
