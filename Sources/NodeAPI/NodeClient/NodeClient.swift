public import MartletAdministration
public import MartletClientCore
public import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletNodeRuntime
internal import MartletSessions

/// Uses the cluster from inside a node, on behalf of one caller.
///
/// Administration is a typed operation. Keys and records go through a protocol client that is connected
/// to the fronts in memory; cancelling the task closes its connections. Both are authorized, limited and
/// audited as for a network client with that identity and address.
public struct NodeClient: Sendable {
    private static let timeoutSeconds: Int64 = 10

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
            let topics = isOfTopics ? node.fronts.topicHost(for: caller, on: home) : nil
            if isOfTopics, topics == nil { return reply(.failure(KafkaClientError.loginRequired)) }
            home.front(AdministrationFront.self).perform(
                operation,
                as: caller.identity,
                from: caller.host,
                topics: topics
            ) { result in
                reply(
                    result.mapError { error -> any Error in
                        if let rejection = error.rejection { return rejection }
                        guard isOfTopics else { return ClientError(error) }
                        return KafkaClientError.refused(error.kafka.code, error.kafka.message)
                    }
                )
            }
        }
    }

    /// The operations on one of the caller's keyspaces, wherever its replicas are; nil selects the default.
    ///
    /// `timeout` applies to each call, and not to streams. It throws `LoginError` if the caller's login
    /// has ended; each call checks that again.
    public func keyspace(
        _ name: String? = nil,
        timeout: Duration = .seconds(10)
    ) async throws -> any KeyspaceAPI {
        try await requireValidLogin()
        return NodeKeyspace(client: self, name: name, timeout: timeout)
    }

    func requireValidLogin() async throws {
        if caller.identity.proof != nil,
            let rejection = await node.metadata()?.rejection(of: caller.identity)
        {
            throw rejection
        }
    }

    /// The operations on members, tenants and diagnostics, which select no keyspace.
    public func cluster(timeout: Duration = .seconds(10)) async throws -> any KeyspaceAPI {
        try await keyspace(nil, timeout: timeout)
    }

    /// Runs `body` with a connection to this node's etcd front; nil selects the caller's default keyspace.
    public func withEtcd<Value>(
        keyspace: String? = nil,
        timeoutSeconds: Int64? = nil,
        _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        try await withTransport(to: .etcd, timeoutSeconds: timeoutSeconds) { access in
            try await EtcdClient.withConnection(
                to: [InternalTransport.local],
                keyspace: keyspace,
                access,
                body
            )
        }
    }

    /// Runs `body` with a function that opens connections to this node's etcd front.
    public func withEtcdConnector<Value>(
        timeoutSeconds: Int64? = nil,
        _ body: (@escaping () async throws -> EtcdClient) async throws -> Value
    ) async throws -> Value {
        try await withTransport(to: .etcd, timeoutSeconds: timeoutSeconds) { access in
            try await body { try await EtcdClient.connect(to: [InternalTransport.local], access) }
        }
    }

    /// Runs `body` with the means to reach this node's fronts, for code that opens its own connections.
    public func withAccess<Value>(
        _ body: (Endpoint, _ etcd: ClientAccess, _ kafka: any KafkaCluster) async throws -> Value
    ) async throws -> Value {
        try await withTransport(to: .etcd, timeoutSeconds: nil) { etcd in
            try await withStreams { kafka in
                try await body(InternalTransport.local, etcd, kafka)
            }
        }
    }

    private func withTransport<Value>(
        to service: InternalTransport.Service,
        timeoutSeconds: Int64?,
        _ body: (ClientAccess) async throws -> Value
    ) async throws -> Value {
        if caller.identity.proof != nil,
            let rejection = await node.metadata()?.rejection(of: caller.identity)
        {
            throw rejection
        }
        let transport = InternalTransport(to: service, of: node, for: caller)
        var access = ClientAccess(timeoutSeconds: timeoutSeconds ?? Self.timeoutSeconds)
        access.transport = transport
        defer { transport.close() }
        return try await withTaskCancellationHandler {
            try await body(access)
        } onCancel: {
            transport.close()
        }
    }
}

extension ClientError {
    init(_ error: OperationError) {
        let isThrottled =
            error.refusal == .tooManyRequests || error.kafka.code == .throttlingQuotaExceeded
        self = .refused(
            code: error.kind.rawValue,
            isThrottled ? "etcdserver: too many requests" : "martlet: \(error.message)"
        )
    }
}
