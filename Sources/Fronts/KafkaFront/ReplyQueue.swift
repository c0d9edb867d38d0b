internal import NIOCore

/// The answers that a connection owes, in the order of their requests, as the protocol has them.
struct ReplyQueue {
    private enum Slot {
        case open(byteCount: Int)
        case answered(Reply)

        /// Nothing is to be said, as to a producer that wants no acknowledgement.
        case silent
    }

    private var slots: [Slot] = []

    /// The answer before the first slot, as long as the socket has not taken all of it.
    private var underWay: ReplyUnderWay?

    /// The request of the first slot.
    private var first: UInt64

    /// Slots before this one are sent.
    private var start = 0

    /// Requests that are not answered.
    private(set) var openCount = 0

    /// Bytes of those requests.
    private(set) var openBytes = 0

    /// Bytes of answers that wait in memory: for their turn, or for a client that is slow to read.
    private(set) var waitingBytes = 0

    init(firstRequest: UInt64 = 0) { first = firstRequest }

    var nextRequest: UInt64 { first + UInt64(slots.count) }

    var isEmpty: Bool { start == slots.count && underWay == nil }

    /// Requests that are not answered, or whose answers wait behind one.
    var owedCount: Int { slots.count - start }

    /// The number of a new request.
    mutating func open(byteCount: Int = 0) -> UInt64 {
        slots.append(.open(byteCount: byteCount))
        openCount += 1
        openBytes += byteCount
        return first + UInt64(slots.count - 1)
    }

    /// The requests that are still to be answered.
    var openRequests: [UInt64] {
        slots.indices[start...].compactMap { place in
            if case .open = slots[place] { first + UInt64(place) } else { nil }
        }
    }

    /// Whether the request is still to be answered.
    func isOpen(_ request: UInt64) -> Bool {
        guard let place = place(of: request), case .open = slots[place] else { return false }
        return true
    }

    /// A second answer counts for nothing.
    mutating func answer(_ request: UInt64, _ reply: Reply?) {
        guard let place = place(of: request), case .open(let byteCount) = slots[place] else {
            return
        }
        openCount -= 1
        openBytes -= byteCount
        guard let reply else { return slots[place] = .silent }
        slots[place] = .answered(reply)
        waitingBytes += reply.heldBytes
    }

    /// Takes out what is next; nil as long as that answer is owed.
    mutating func takePart(_ allocator: ByteBufferAllocator) -> ReplyPart? {
        if underWay == nil { underWay = takeNext().map { ReplyUnderWay($0) } }
        let part = underWay?.takePart(allocator)
        if underWay?.isTaken == true {
            waitingBytes -= underWay?.reply.heldBytes ?? 0
            underWay = nil
        }
        return part
    }

    /// Drops the responses that are ready to be sent, because the client has disconnected.
    mutating func discardAnswered() {
        waitingBytes -= underWay?.reply.heldBytes ?? 0
        underWay = nil
        while let reply = takeNext() { waitingBytes -= reply.heldBytes }
    }

    private mutating func takeNext() -> Reply? {
        defer { forgetSent() }
        while start < slots.count {
            let slot = slots[start]
            if case .open = slot { return nil }
            slots[start] = .silent
            start += 1
            if case .answered(let reply) = slot { return reply }
        }
        return nil
    }

    private mutating func forgetSent() {
        guard start == slots.count || start > 64 else { return }
        slots.removeFirst(start)
        first += UInt64(start)
        start = 0
    }

    private func place(of request: UInt64) -> Int? {
        guard request >= first, request - first < UInt64(slots.count) else { return nil }
        return Int(request - first)
    }
}
