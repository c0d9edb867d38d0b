internal import Bytes
internal import DequeModule

/// Requests that a connection has received completely but cannot start yet, oldest first.
///
/// When a client closes, the whole socket buffer is read regardless of backpressure, so the backlog
/// can hold tens of thousands of small requests.
struct RequestBacklog {
    private var requests: Deque<ByteSlice> = []
    private(set) var byteCount = 0

    var isEmpty: Bool { requests.isEmpty }

    mutating func append(_ request: ByteSlice) {
        requests.append(request)
        byteCount += request.count
    }

    var first: ByteSlice? { requests.first }

    mutating func removeFirst() { byteCount -= requests.removeFirst().count }
}
