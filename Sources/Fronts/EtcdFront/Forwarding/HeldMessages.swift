internal import DequeModule
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// The messages of forwarded streams that have arrived before their clients have room for them.
///
/// A holder sends an event to all its watches at once. Their messages differ only in the first bytes, so
/// the rest is kept once. A call's window bounds its messages, because held ones earn no credit.
///
/// A message beyond the budget throttles its link instead, so that further ones stay on the holder.
struct HeldMessages {
    private final class Tail {
        let bytes: ByteSlice
        let lease: BudgetLease

        init(_ bytes: ByteSlice, _ lease: BudgetLease) {
            self.bytes = bytes
            self.lease = lease
        }
    }

    private struct RecentTail { weak var tail: Tail? }

    private enum Message {
        case charged(head: ByteSlice, Tail, BudgetLease)
        case overflowing(ByteSlice, LinkThrottle.Hold?)
    }

    /// A smaller message waits only behind another, or behind a watcher's unread output.
    static let messageBytesMin = 4 << 10

    /// More than a watch response has before its events.
    private static let headBytes = 128
    private static let recentTailsMax = 16

    private let budget: SharedBudget
    private var queues = SlotMap<Deque<Message>>()
    private var overflows = SlotMap<(call: Call, arrivals: Deque<Instant>)>()
    private var recent: Deque<RecentTail> = []

    init(in budget: SharedBudget) { self.budget = budget }

    func contains(_ call: Call) -> Bool { queues.contains(call.id) }

    mutating func append(
        _ message: ByteSlice,
        for call: Call,
        from link: LinkThrottle?,
        at now: Instant
    ) {
        if !contains(call) { queues.insert([], for: call.id) }
        // The tenant's other responses need the rest.
        guard budget.available(to: call.holder) > budget.limit / 4 else {
            if !overflows.contains(call.id) { overflows.insert((call, []), for: call.id) }
            overflows[call.id]?.arrivals.append(now)
            queues[call.id]?.append(.overflowing(message, link?.hold()))
            return
        }
        let tail = self.tail(of: message, for: call.holder)
        let head = message[0..<message.count - tail.bytes.count].compacted
        let lease = BudgetLease(Limits.heldNoticeBytes + head.count, of: budget, for: call.holder)
        queues[call.id]?.append(.charged(head: head, tail, lease))
    }

    /// The calls with a message that has throttled its link for longer than a prompt client needs.
    func overdueCalls(at now: Instant) -> [Call] {
        overflows.ids.compactMap { id in
            guard let oldest = overflows[id]?.arrivals.first else { return nil }
            return now >= oldest + Limits.slowReaderNanoseconds ? overflows[id]?.call : nil
        }
    }

    mutating func popFirst(of call: Call) -> CallOutput? {
        guard let message = queues[call.id]?.popFirst() else { return nil }
        if queues[call.id]?.isEmpty == true { release(call) }
        switch message {
        case .charged(let head, let tail, _): return .message(head, tail: tail.bytes)
        case .overflowing(let whole, _):
            _ = overflows[call.id]?.arrivals.popFirst()
            return .message(whole, tail: .empty)
        }
    }

    mutating func release(_ call: Call) {
        queues.remove(call.id)
        overflows.remove(call.id)
    }

    private mutating func tail(of message: ByteSlice, for holder: BudgetHolder) -> Tail {
        for entry in recent {
            guard let tail = entry.tail, tail.lease.holder == holder else { continue }
            let start = message.count - tail.bytes.count
            guard start >= 0, start <= 2 * Self.headBytes else { continue }
            if message[start..<message.count] == tail.bytes { return tail }
        }
        let bytes = message[min(Self.headBytes, message.count)..<message.count].compacted
        let tail = Tail(bytes, BudgetLease(bytes.count, of: budget, for: holder))
        if recent.count == Self.recentTailsMax { recent.removeLast() }
        recent.prepend(RecentTail(tail: tail))
        return tail
    }
}
