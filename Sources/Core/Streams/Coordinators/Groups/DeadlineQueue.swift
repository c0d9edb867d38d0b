internal import HeapModule
internal import MartletModel

/// The groups that wait for a timeout, earliest deadline first.
///
/// Ties are broken by name, so the order never depends on the heap's internal layout.
struct DeadlineQueue: Sendable {
    struct Deadline: Sendable, Comparable {
        var time: GroupTime
        var name: ByteSlice

        static func < (left: Deadline, right: Deadline) -> Bool {
            left.time == right.time ? left.name < right.name : left.time < right.time
        }
    }

    private var heap = Heap<Deadline>()

    var first: Deadline? { heap.min }

    mutating func insert(_ name: ByteSlice, at time: GroupTime) {
        heap.insert(Deadline(time: time, name: name))
    }

    /// Removes and returns the earliest deadline, unless it is later than `now`.
    mutating func pop(at now: GroupTime) -> Deadline? {
        guard let first, first.time <= now else { return nil }
        return heap.popMin()
    }
}
