internal import DequeModule

/// The responses of one connection, released in the order of their requests.
struct ReplyQueue {
    private enum Slot {
        case open(byteCount: Int, isProduce: Bool)
        case answered(Reply)

        /// The request has no response, like a Produce with acks=0.
        case silent
    }

    private var slots: Deque<Slot> = []

    /// The response before the first slot, until all of it has been written.
    private var current: ReplyCursor?

    /// The request number of the first slot.
    private var first: UInt64 = 0

    /// The first request whose response is discarded, like those of all later ones.
    private var end = UInt64.max

    /// The number of unanswered requests, how many of them are Produce requests, and their total size.
    private(set) var openCount = 0
    private(set) var openProduceCount = 0
    private(set) var openBytes = 0

    /// Bytes of responses that wait for earlier ones or for the client.
    private(set) var waitingBytes = 0

    var isEmpty: Bool { slots.isEmpty && current == nil }

    /// The number of requests whose responses have not begun to be written.
    var owedCount: Int { slots.count }

    /// Adds a request and returns its number.
    mutating func open(byteCount: Int, isProduce: Bool) -> UInt64 {
        slots.append(.open(byteCount: byteCount, isProduce: isProduce))
        openCount += 1
        openBytes += byteCount
        if isProduce { openProduceCount += 1 }
        return first + UInt64(slots.count - 1)
    }

    /// Completes a request; only its first completion counts.
    mutating func answer(_ request: UInt64, _ reply: Reply?) {
        guard request >= first, request - first < UInt64(slots.count),
            case .open(let byteCount, let isProduce) = slots[Int(request - first)]
        else { return }
        openCount -= 1
        openBytes -= byteCount
        if isProduce { openProduceCount -= 1 }
        slots[Int(request - first)] = reply.map { .answered($0) } ?? .silent
        waitingBytes += reply?.heldBytes ?? 0
    }

    /// Discards the responses after this request's turn, because clients match responses by their order.
    mutating func discard(after request: UInt64) { end = min(end, request + 1) }

    /// Removes the next part of the output, or returns nil if the next response is not ready.
    mutating func takePart() -> ReplyPart? {
        if current == nil { current = takeNext().map { ReplyCursor($0) } }
        let part = current?.takePart()
        if current?.isAtEnd == true {
            waitingBytes -= current?.reply.heldBytes ?? 0
            current = nil
        }
        return part
    }

    /// Removes the responses that are ready, for a session without a channel.
    mutating func removeAnswered(_ take: (Reply) -> Void) {
        waitingBytes -= current?.reply.heldBytes ?? 0
        current = nil
        while let reply = takeNext() {
            waitingBytes -= reply.heldBytes
            take(reply)
        }
    }

    private mutating func takeNext() -> Reply? {
        while let slot = slots.first {
            if case .open = slot { return nil }
            slots.removeFirst()
            first += 1
            guard case .answered(let reply) = slot else { continue }
            if first <= end { return reply }
            waitingBytes -= reply.heldBytes
        }
        return nil
    }
}
