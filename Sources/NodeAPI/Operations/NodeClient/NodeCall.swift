internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// A task's end of a direct call on the home shard; releasing it cancels the call.
final class NodeCall<Request: EtcdRequest> {
    /// Used only on the home shard.
    private final class Handle: @unchecked Sendable {
        var call: (any DirectCall)?
    }

    /// Whether `next` has reached the call's end, as opposed to its task's cancellation.
    private(set) var hasEnded = false

    private let node: LocalNode
    private let handle = Handle()
    private let isStream: Bool
    private let outputs: AsyncStream<DirectOutput>

    init(_ request: DirectRequest, on node: LocalNode) {
        let (outputs, sink) = AsyncStream.makeStream(of: DirectOutput.self)
        self.node = node
        self.outputs = outputs
        isStream = if case .stream = request.kind { true } else { false }
        node.execute { [handle] home in
            handle.call = home.keyspaces.start(request) { sink.yield($0) }
        }
    }

    deinit {
        if !hasEnded { node.execute { [handle] _ in handle.call?.cancel() } }
    }

    func send(_ request: Request) {
        node.execute { [handle, message = request.encoded] _ in handle.call?.send(message) }
    }

    func next() async throws(ClientError) -> StreamItem<Request.Response>? {
        guard !hasEnded else { return nil }
        var iterator = outputs.makeAsyncIterator()
        let item: StreamItem<Request.Response>
        switch await iterator.next(isolation: #isolation) {
        case .value(let response as Request.Response): item = .message(response)
        // The Auth service answers all changes with one type, as their encodings are equal.
        case .value(let response): item = .message(try decode(response.encoded))
        case .encoded(let bytes): item = .message(try decode(bytes))
        case .idle: item = .idle
        case .end(let status):
            hasEnded = true
            if let status { throw .refused(status) }
            return nil
        case .timedOut:
            hasEnded = true
            throw .timedOut
        case nil: return nil
        }
        if isStream { node.execute { [handle] _ in handle.call?.acknowledge() } }
        return item
    }

    private func decode(_ bytes: ByteSlice) throws(ClientError) -> Request.Response {
        do throws(DecodeError) {
            return try Request.Response(decoding: bytes)
        } catch {
            throw .invalidResponse("\(error)")
        }
    }
}

extension NodeCall<WatchRequest>: WatchResponses {}
