internal import DequeModule
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations

/// The unanswered requests of one link, oldest first; each is completed exactly once.
final class LinkCalls {
    private var calls: Deque<(id: Int32, request: BrokerRequest, sentAt: Instant)> = []
    private let now: () -> Instant

    /// Timeouts start no earlier, because the broker has announced a delay until then (KIP-219).
    private var throttledUntil = Instant.zero
    private(set) var hasEnded = false

    init(now: @escaping () -> Instant) { self.now = now }

    func oldest(withID id: Int32) -> BrokerRequest? {
        calls.first.flatMap { $0.id == id ? $0.request : nil }
    }

    var isOverdue: Bool {
        guard let (_, request, sentAt) = calls.first else { return false }
        let timeout = UInt64(max(0, request.scope.timeoutMilliseconds)) * 1_000_000
        return now() >= max(sentAt, throttledUntil) + timeout
    }

    func add(_ request: BrokerRequest, id: Int32) {
        precondition(!hasEnded, "a request was added to a link that has ended")
        calls.append((id, request, now()))
    }

    /// Completes the oldest request; a broker skips one only when it ends the session.
    func complete(_ id: Int32, with response: any KafkaMessage) {
        guard calls.first?.id == id else { return end(.connectionLost) }
        if let delay = (response as? any ThrottledResponse)?.throttleTimeMs, delay > 0 {
            throttledUntil = max(throttledUntil, now() + UInt64(delay) * 1_000_000)
        }
        calls.removeFirst().request.completion(.success(response))
    }

    /// Fails one request that was not sent.
    func reject(_ id: Int32, _ error: KafkaClientError) {
        guard let index = calls.firstIndex(where: { $0.id == id }) else { return }
        calls.remove(at: index).request.completion(.failure(error))
    }

    /// Fails all requests; the link takes no more.
    func end(_ error: KafkaClientError) {
        hasEnded = true
        while let call = calls.popFirst() { call.request.completion(.failure(error)) }
    }
}
