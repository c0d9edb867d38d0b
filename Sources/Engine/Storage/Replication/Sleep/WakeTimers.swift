internal import HeapModule
internal import MartletModel

/// When each sleeping replica of a shard needs its next tick.
///
/// A slot has one timer, which only moves forward in the queue: a later deadline is set again when the earlier
/// one fires. Renewing a lease therefore costs nothing here.
struct WakeTimers {
    private struct Item: Comparable {
        let deadline: Instant
        let slot: Int

        static func < (left: Item, right: Item) -> Bool {
            (left.deadline, left.slot) < (right.deadline, right.slot)
        }
    }

    /// The replaced and cancelled timers that may remain, beyond one for each current timer.
    private static let staleCountMax = 64

    private var heap = Heap<Item>()
    private var deadlines: [Int: Instant] = [:]

    /// The size of the queue, including stale timers.
    var storedCount: Int { heap.count }

    mutating func schedule(_ slot: Int, by deadline: Instant) {
        if let current = deadlines[slot], current <= deadline { return }
        deadlines[slot] = deadline
        heap.insert(Item(deadline: deadline, slot: slot))
        if heap.count > 2 * deadlines.count + Self.staleCountMax { dropStale() }
    }

    mutating func cancel(_ slot: Int) { deadlines[slot] = nil }

    /// Removes the earliest timer and returns its slot, unless it is later than `now`.
    mutating func popDue(at now: Instant) -> Int? {
        while let timer = heap.min, timer.deadline <= now {
            heap.removeMin()
            guard deadlines[timer.slot] == timer.deadline else { continue }
            deadlines[timer.slot] = nil
            return timer.slot
        }
        return nil
    }

    private mutating func dropStale() {
        var seen: Set<Int> = []
        let current = heap.unordered.filter {
            deadlines[$0.slot] == $0.deadline && seen.insert($0.slot).inserted
        }
        heap = Heap(current)
    }
}
