internal import Bytes
internal import NIOCore

/// Requests that a connection has received completely but cannot start yet, oldest first.
///
/// When a client closes, NIO reads the whole socket buffer regardless of backpressure, so the backlog
/// can hold tens of thousands of small requests.
struct RequestBacklog {
    private var requests = CircularBuffer<ByteSlice>(initialCapacity: 1)
    private(set) var byteCount = 0

    var isEmpty: Bool { requests.isEmpty }

    mutating func append(_ request: ByteSlice) {
        requests.append(request)
        byteCount += request.count
    }

    mutating func popFirst() -> ByteSlice? {
        guard let request = requests.popFirst() else { return nil }
        byteCount -= request.count
        return request
    }
}
