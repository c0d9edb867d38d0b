public import MartletClientCore
public import MartletController
internal import MartletKafkaWire

/// Calls the cluster's etcd and Kafka front ends from inside a node, on behalf of one caller.
///
/// The front ends authorize, limit and audit the calls as they do for a network client with that identity
/// and address. Cancelling the task closes the connections, which ends the calls in progress.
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

    /// Runs `body` with a Kafka client that reaches the other brokers through the peer connections.
    public func withKafka<Value>(
        timeoutSeconds: Int64? = nil,
        _ body: (KafkaClient) async throws -> Value
    ) async throws -> Value {
        guard let listener = node.kafka else {
            throw KafkaClientError.refused(.listenerNotFound, "this node has no Kafka listener")
        }
        return try await withTransport(to: .kafka(listener), timeoutSeconds: timeoutSeconds) {
            access in
            try await KafkaClient.withConnection(to: [InternalTransport.local], access, body)
        }
    }

    private func withTransport<Value>(
        to service: InternalTransport.Service,
        timeoutSeconds: Int64?,
        _ body: (ClientAccess) async throws -> Value
    ) async throws -> Value {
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
