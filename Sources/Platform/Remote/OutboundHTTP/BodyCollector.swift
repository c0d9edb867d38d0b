internal import AsyncHTTPClient
internal import MartletModel
internal import NIOCore
internal import NIOHTTP1
internal import Synchronization

/// Copies a response's body into one array as it arrives.
final class BodyCollector: HTTPClientResponseDelegate {
    private struct State {
        var head: HTTPResponseHead?
        var body = ByteWriter()
        var limit: Int
    }

    private static let maxErrorBytes = 8 << 20

    private let state: Mutex<State>
    private let expectsBody: Bool

    init(maxBytes: Int, expectsBody: Bool) {
        state = Mutex(State(limit: maxBytes))
        self.expectsBody = expectsBody
    }

    func didReceiveHead(
        task: HTTPClient.Task<OutboundResponse>,
        _ head: HTTPResponseHead
    )
        -> EventLoopFuture<Void>
    {
        let length =
            expectsBody ? head.headers.first(name: "content-length").flatMap { Int($0) } : 0
        return update(task) { state in
            state.head = head
            if head.status.code / 100 != 2 { state.limit = Self.maxErrorBytes }
            guard length ?? 0 <= state.limit else { return false }
            state.body.reserve(max(0, length ?? 0))
            return true
        }
    }

    func didReceiveBodyPart(
        task: HTTPClient.Task<OutboundResponse>,
        _ buffer: ByteBuffer
    )
        -> EventLoopFuture<Void>
    {
        update(task) { state in
            guard state.body.count + buffer.readableBytes <= state.limit else { return false }
            buffer.withUnsafeReadableBytes { state.body.raw($0) }
            return true
        }
    }

    func didFinishRequest(task: HTTPClient.Task<OutboundResponse>) throws -> OutboundResponse {
        try state.withLock { state in
            guard let head = state.head else { throw HTTPClientError.remoteConnectionClosed }
            let status = Int(head.status.code)
            return OutboundResponse(status: status, headers: head.headers, body: state.body.slice)
        }
    }

    /// Fails the request if `change` returns false.
    private func update(
        _ task: HTTPClient.Task<OutboundResponse>,
        _ change: (inout State) -> Bool
    )
        -> EventLoopFuture<Void>
    {
        let exceeded = state.withLock { change(&$0) ? nil : ($0.limit, $0.head?.status.code ?? 0) }
        guard let (limit, status) = exceeded else {
            return task.eventLoop.makeSucceededVoidFuture()
        }
        let error = OutboundError(
            kind: status / 100 == 2 ? .tooLarge : .unavailable,
            description: "the response is larger than \(limit) bytes"
        )
        return task.eventLoop.makeFailedFuture(error)
    }
}
