public import MartletClientCore
internal import MartletKafkaWire

extension NodeClient {
    /// Runs `body` with the cluster's topics, groups, queues and transactions.
    ///
    /// Requests that are pending when it returns are abandoned, with unknown outcomes.
    public func withStreams<Value>(
        timeoutSeconds: Int64? = nil,
        _ body: (any KafkaCluster) async throws -> Value
    ) async throws -> Value {
        try await requireValidLogin()
        let milliseconds = Int32(clamping: (timeoutSeconds ?? 10) * 1_000)
        let scope = BrokerScope(caller: caller, timeoutMilliseconds: milliseconds)
        defer {
            scope.end()
            node.execute { $0.streams.release(scope) }
        }
        return try await body(NodeStreams(node: node, scope: scope))
    }
}

/// Passes a scope's requests to the home shard.
private struct NodeStreams: KafkaCluster {
    /// Fails the response if a stopped node drops the request; only the first result counts.
    private final class Promise<Response: Sendable>: Sendable {
        let response = PendingResponse<Response>()

        deinit { response.complete(with: .failure(.connectionLost)) }
    }

    let node: LocalNode
    let scope: BrokerScope
    let leaders = PartitionLeaders()

    var timeoutMilliseconds: Int32 { scope.timeoutMilliseconds }

    func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at broker: Int32?,
        versionLimit: Int16?
    ) async throws(KafkaClientError) -> Response {
        try await submit(request, broker, versionLimit).get()
    }

    func send<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        at broker: Int32,
        versionLimit: Int16?
    ) throws(KafkaClientError) -> PendingResponse<Response> {
        try submit(request, broker, versionLimit)
    }

    /// A node that is cut off from its peers could not reach another broker either.
    func switchDefaultBroker() {}

    private func submit<Response: KafkaMessage>(
        _ message: some KafkaMessage,
        _ broker: Int32?,
        _ versionLimit: Int16?
    ) throws(KafkaClientError) -> PendingResponse<Response> {
        guard !Task.isCancelled else { throw .unreachable("the task was cancelled") }
        let promise = Promise<Response>()
        let request = BrokerRequest(message, at: broker, versionLimit: versionLimit, in: scope) {
            promise.response.complete(with: $0)
        }
        node.execute { $0.streams.submit(request) }
        return promise.response
    }
}
