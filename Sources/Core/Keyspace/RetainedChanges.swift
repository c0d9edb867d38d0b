internal import MartletKeyspaceModel
public import MartletModel

/// The newest changes that compactions have discarded, with their previous values.
///
/// A watch that moves between replicas is on neither for a moment, and a compaction can overtake it.
public struct RetainedChanges: Sendable {
    /// All changes of `revisions`, oldest first.
    private var changes: [Change] = []
    private var revisions: ClosedRange<Revision>?

    public init() {}

    public var isEmpty: Bool { revisions == nil }

    /// Keeps the recent changes up to `end`, at which the keyspace is about to be compacted.
    public mutating func extend(through end: Revision, of keyspace: Keyspace) {
        let next = max(revisions?.upperBound ?? .zero, keyspace.compactRevision).next
        let start = max(next, Revision(keyspace.revision.number - WatchLimits.retainedRevisionsMax))
        guard start <= end, end <= keyspace.revision,
            let added = try? keyspace.changes(from: start, limit: WatchLimits.retainedEventsMax),
            added.last?.revision ?? end >= end
        else { return }
        if revisions?.upperBound.next != start { self = RetainedChanges() }
        var (first, byteCount) = (revisions?.lowerBound ?? start, 0)
        var kept: [Change] = []
        for var change in (changes + added).reversed() where change.revision <= end {
            for index in change.events.indices where byteCount <= WatchLimits.retainedBytesMax {
                let event = change.events[index]
                change.events[index].prevKv =
                    event.prevKv ?? keyspace.valueBefore(event, at: change.revision)
                byteCount += MemoryLayout<Event>.stride + change.events[index].watchedBytes
            }
            guard byteCount <= WatchLimits.retainedBytesMax else {
                first = change.revision.next
                break
            }
            kept.append(change)
        }
        (changes, revisions) = (kept.reversed(), first <= end ? first...end : nil)
    }

    /// Returns the history from `next` on, or nil if that revision is not retained.
    func pass(from next: Revision, bytesMax: Int) -> WatchPass? {
        guard let revisions, revisions.contains(next) else { return nil }
        return WatchPass(changes: changes, end: revisions.upperBound, bytesMax: bytesMax)
    }
}
