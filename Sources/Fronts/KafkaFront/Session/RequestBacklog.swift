internal import DequeModule
internal import MartletBytes
internal import MartletModel

/// Requests that a connection has received completely but cannot start yet, oldest first.
///
/// When a client closes, the whole socket buffer is read regardless of backpressure, so the backlog
/// can hold tens of thousands of small requests.
struct RequestBacklog {
    private var requests: Deque<(bytes: ByteSlice, arrivedAt: Instant)> = []
    private(set) var byteCount = 0

    var isEmpty: Bool { requests.isEmpty }

    mutating func append(_ request: ByteSlice, arrivedAt: Instant) {
        requests.append((request, arrivedAt))
        byteCount += request.count
    }

    var first: (bytes: ByteSlice, arrivedAt: Instant)? { requests.first }

    mutating func removeFirst() { byteCount -= requests.removeFirst().bytes.count }
}
