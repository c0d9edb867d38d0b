internal import Model

/// Dropped groups whose snapshots and segments are still to be deleted, a few at a time.
///
/// The thread that deletes also writes segments, in the order in which it is asked. Given all partitions of a
/// large topic at once, it would write nobody's records for seconds, and producers would wait for memory.
struct DeletionQueue {
    private var waiting: [GroupID] = []
    private var underWayCount = 0

    mutating func add(_ groups: [GroupID]) { waiting += groups }

    /// One of those that were taken is deleted.
    mutating func completeOne() { underWayCount -= 1 }

    /// The next ones; none until all that were taken before are deleted.
    mutating func take(atMost count: Int) -> [GroupID] {
        guard underWayCount == 0 else { return [] }
        let taken = Array(waiting.prefix(count))
        waiting.removeFirst(taken.count)
        underWayCount = taken.count
        return taken
    }
}
