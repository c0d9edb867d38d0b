internal import DequeModule
internal import MartletModel

/// Dropped groups whose snapshots and segments are still to be deleted, a few at a time.
///
/// The thread that deletes also writes segments, in order. Given all partitions of a large topic at once, it
/// would write no records for seconds, and producers would wait for memory.
struct DeletionQueue {
    private var waiting: Deque<GroupID> = []
    private var inFlightCount = 0

    mutating func add(_ groups: [GroupID]) { waiting += groups }

    mutating func completeOne() { inFlightCount -= 1 }

    /// Takes the next groups; none until all that were taken before are deleted.
    mutating func take(atMost count: Int) -> [GroupID] {
        guard inFlightCount == 0 else { return [] }
        let taken = Array(waiting.prefix(count))
        waiting.removeFirst(taken.count)
        inFlightCount = taken.count
        return taken
    }
}
