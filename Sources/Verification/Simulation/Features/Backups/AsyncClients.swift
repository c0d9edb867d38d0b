internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel

// The simulated client libraries, for workloads that are written as tasks.

extension Cluster {
    /// A random node, which is down only if all are.
    var anyReachableNode: SimulatedNode {
        var random = Runtime.Generator()
        return reachableNodes.randomElement(using: &random) ?? nodes[0]
    }
}

extension EtcdClient {
    /// Makes one call; nil if it failed or its outcome is unknown.
    func response<Request: EtcdRequest>(
        to request: Request,
        from node: SimulatedNode
    ) async throws -> Request.Response? {
        let result = try await reply {
            call(Request.method, request.encoded, on: node, timeout: 1_000_000_000, completion: $0)
        }
        guard case .success(let bytes) = result else { return nil }
        return try Request.Response(response: bytes)
    }
}

extension KafkaClient {
    func answer(to request: StreamsRequest) async throws -> StreamsAnswer {
        try await reply { completion in
            send([StreamsCall(number: 0, request: request, mayRepeat: false)]) { completion($1) }
        }
    }

    /// Repeats a request while its error is retriable; nil after any other error.
    func response<Request: CoordinatorRequest>(
        to request: Request,
        at key: CoordinatorKey
    ) async throws -> Request.Response? {
        while true {
            if case .coordinator(let response, let code) = try await answer(
                to: .coordinator(key, request)
            ),
                !code.isRetriable
            {
                return code == .none ? response as? Request.Response : nil
            }
            try await Runtime.sleep(for: .milliseconds(50))
        }
    }
}

/// Waits for a callback, or throws `CancellationError`.
func reply<Value>(_ start: (@escaping (Value) -> Void) -> Void) async throws -> Value {
    try Task.checkCancellation()
    let (replies, sink) = AsyncStream.makeStream(of: ThreadConfined<Value>.self)
    start { sink.yield(ThreadConfined($0)) }
    for await reply in replies { return reply.value }
    throw CancellationError()
}
