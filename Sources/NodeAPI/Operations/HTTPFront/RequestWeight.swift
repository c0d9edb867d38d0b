internal import NIOHTTP1
internal import Synchronization

/// Whether a connection's unanswered requests could delay its shard if they ran on the event loop.
final class RequestWeight: Sendable {
    private let storage = Atomic(false)

    var isHeavy: Bool { storage.load(ordering: .relaxed) }

    /// Pipelined requests are heavy, because the loop polls its sockets only when it has run out of tasks.
    func note(_ head: HTTPRequestHead, bodyBytes: Int, isPipelined: Bool) {
        let headBytes = head.headers.reduce(head.uri.utf8.count) {
            $0 + $1.name.utf8.count + $1.value.utf8.count
        }
        let isHeavy = isPipelined || max(headBytes, bodyBytes) > HTTPLimits.lightRequestBytes
        storage.store(isHeavy, ordering: .relaxed)
    }
}
