internal import DequeModule
internal import MartletModel

/// Requests that a connection has received completely but cannot start yet, oldest first.
///
/// When a client closes, the whole socket buffer is read regardless of backpressure, so the backlog
/// can hold tens of thousands of small requests.
struct RequestBacklog {
    private var requests: Deque<(request: InboundRequest, arrivedAt: Instant)> = []
    private(set) var byteCount = 0

    var isEmpty: Bool { requests.isEmpty }

    mutating func append(_ request: InboundRequest, arrivedAt: Instant) {
        requests.append((request, arrivedAt))
        byteCount += request.byteCount
    }

    var first: (request: InboundRequest, arrivedAt: Instant)? { requests.first }

    mutating func removeFirst() { byteCount -= requests.removeFirst().request.byteCount }
}
