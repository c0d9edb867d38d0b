internal import Synchronization

/// Waiters ordered by due time and then by arrival.
///
/// Unlike the heap of swift-collections, it removes any element in logarithmic time, so a cancelled
/// waiter leaves nothing behind.
struct WaiterHeap {
    private struct Entry {
        let waiter: Waiter
        let sequence: UInt64

        func precedes(_ other: Entry) -> Bool {
            waiter.due == other.waiter.due
                ? sequence < other.sequence : waiter.due < other.waiter.due
        }
    }

    private var entries: [Entry] = []
    private var nextSequence: UInt64 = 0

    var count: Int { entries.count }
    var first: Waiter? { entries.first?.waiter }

    mutating func insert(_ waiter: Waiter) {
        waiter.heapIndex.store(entries.count, ordering: .relaxed)
        entries.append(Entry(waiter: waiter, sequence: nextSequence))
        nextSequence += 1
        siftUp(from: entries.count - 1)
    }

    /// Removes a waiter, and returns whether it was still in the heap.
    @discardableResult
    mutating func remove(_ waiter: Waiter) -> Bool {
        let index = waiter.heapIndex.load(ordering: .relaxed)
        guard index >= 0 else { return false }
        swapAt(index, entries.count - 1)
        entries.removeLast()
        waiter.heapIndex.store(-1, ordering: .relaxed)
        if index < entries.count {
            siftDown(from: index)
            siftUp(from: index)
        }
        return true
    }

    /// Removes and returns the waiters that are due at `time`, in order and at most `limit` of them.
    mutating func removeDue(at time: Duration = .zero, limit: Int = .max) -> [Waiter] {
        var due: [Waiter] = []
        while due.count < limit, let waiter = first, waiter.due <= time {
            remove(waiter)
            due.append(waiter)
        }
        return due
    }

    private mutating func siftUp(from start: Int) {
        var index = start
        while index > 0, entries[index].precedes(entries[(index - 1) / 2]) {
            swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    private mutating func siftDown(from start: Int) {
        var index = start
        while 2 * index + 1 < entries.count {
            var child = 2 * index + 1
            if child + 1 < entries.count, entries[child + 1].precedes(entries[child]) { child += 1 }
            guard entries[child].precedes(entries[index]) else { return }
            swapAt(index, child)
            index = child
        }
    }

    private mutating func swapAt(_ one: Int, _ other: Int) {
        entries.swapAt(one, other)
        entries[one].waiter.heapIndex.store(one, ordering: .relaxed)
        entries[other].waiter.heapIndex.store(other, ordering: .relaxed)
    }
}
