internal import HeapModule

/// Events ordered by virtual time and, at equal times, by the order in which they were scheduled.
struct EventQueue<Event> {
    private struct Key: Comparable {
        var time: UInt64
        var sequence: UInt64
        /// The event's index in `events`, which keeps reference counting out of the heap.
        var slot: Int

        static func < (left: Key, right: Key) -> Bool {
            (left.time, left.sequence) < (right.time, right.sequence)
        }
    }

    private var keys = Heap<Key>()
    private var events: [Event?] = []
    private var freeSlots: [Int] = []
    private var nextSequence: UInt64 = 0

    mutating func schedule(_ event: Event, at time: UInt64) {
        let slot = freeSlots.popLast() ?? events.count
        if slot == events.count { events.append(event) } else { events[slot] = event }
        keys.insert(Key(time: time, sequence: nextSequence, slot: slot))
        nextSequence += 1
    }

    mutating func next() -> (time: UInt64, event: Event)? {
        guard let first = keys.popMin(), let event = events[first.slot].take() else { return nil }
        freeSlots.append(first.slot)
        return (first.time, event)
    }
}
