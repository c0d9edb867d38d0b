internal import DequeModule
internal import MartletBytes
internal import MartletController
internal import MartletSessions

/// The messages of forwarded streams that have arrived before their clients have room for them.
///
/// A holder sends an event to all its watches at once. Their messages differ only in the first bytes, so
/// the rest is kept once. A call's window bounds its messages, because held ones earn no credit.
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

    private struct Message {
        let head: ByteSlice
        let tail: Tail
        let lease: BudgetLease
    }

    /// A smaller message waits only behind another, or behind a watcher's unread output.
    static let messageBytesMin = 4 << 10

    /// More than a watch response has before its events.
    private static let headBytes = 128
    private static let recentTailsMax = 16

    private let budget: SharedBudget
    private var queues = SlotMap<Deque<Message>>()
    private var recent: Deque<RecentTail> = []

    init(in budget: SharedBudget) { self.budget = budget }

    func contains(_ call: Call) -> Bool { queues.contains(call.id) }

    /// Returns false if the tenant has little of the budget left, which its other responses need.
    mutating func append(_ message: ByteSlice, for call: Call) -> Bool {
        guard budget.available(to: call.holder) > budget.limit / 4 else { return false }
        let tail = self.tail(of: message, for: call.holder)
        let head = message[0..<message.count - tail.bytes.count].compacted
        let lease = BudgetLease(Limits.heldNoticeBytes + head.count, of: budget, for: call.holder)
        if !contains(call) { queues.insert([], for: call.id) }
        queues[call.id]?.append(Message(head: head, tail: tail, lease: lease))
        return true
    }

    mutating func popFirst(of call: Call) -> CallOutput? {
        guard let message = queues[call.id]?.popFirst() else { return nil }
        if queues[call.id]?.isEmpty == true { release(call) }
        return .message(message.head, tail: message.tail.bytes)
    }

    mutating func release(_ call: Call) { queues.remove(call.id) }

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
