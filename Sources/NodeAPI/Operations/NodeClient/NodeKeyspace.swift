internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// A node's own operations on a keyspace and the cluster; it holds no resources between calls.
struct NodeKeyspace: KeyspaceAPI {
    let client: NodeClient
    let name: String?
    let timeout: Duration
    let isLarge: Bool

    func call<Request: EtcdRequest>(
        _ request: Request,
        options: CallOptions
    ) async throws(ClientError) -> Request.Response {
        guard !Task.isCancelled else { throw .cancelled }
        let call = start(request, .unary(timeout: options.timeout ?? timeout), options)
        var response: Request.Response?
        while case .message(let value)? = try await call.next() { response = value }
        if let response { return response }
        throw Task.isCancelled ? .cancelled : .invalidResponse("the response has no message")
    }

    func stream<Request: EtcdRequest>(
        _ request: Request,
        followedBy second: Request?,
        _ receive: (Request.Response) async throws -> Void
    ) async throws {
        let call = start(request, .stream(idleInterval: nil), CallOptions())
        if let second { call.send(second) }
        while case .message(let response)? = try await call.next() { try await receive(response) }
        guard call.hasEnded else { throw ClientError.cancelled }
    }

    func openWatch(
        _ request: WatchRequest,
        options: CallOptions,
        idleInterval: Duration
    ) -> any WatchResponses {
        start(request, .stream(idleInterval: idleInterval), options)
    }

    private func start<Request: EtcdRequest>(
        _ request: Request,
        _ kind: DirectRequest.Kind,
        _ options: CallOptions
    ) -> NodeCall<Request> {
        precondition(options.credential == nil, "a direct call has its client's identity")
        let caller = client.caller
        var direct = DirectRequest(request, kind, as: caller.identity, from: caller.host)
        direct.keyspace = options.keyspace ?? name
        direct.requiresLeader = options.requiresLeader
        direct.isLarge = isLarge
        return NodeCall(direct, on: client.node)
    }
}
