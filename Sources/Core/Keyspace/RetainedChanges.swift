internal import MartletModel

/// The newest changes that compactions have discarded, with their previous values.
///
/// A watch that moves between replicas is on neither for a moment, and a compaction can overtake it.
public struct RetainedChanges: Sendable {
    /// All changes of `revisions`, oldest first.
    private var changes: [WatchChange] = []
    private var revisions: ClosedRange<Revision>?

    /// An upper bound on the memory of the changes.
    public private(set) var byteCount = 0

    public init() {}

    public var isEmpty: Bool { revisions == nil }

    var events: [WatchEvent] { changes.flatMap(\.events) }

    /// Keeps the recent changes up to `end`, at which the keyspace is about to be compacted.
    mutating func extend(through end: Revision, of keyspace: Keyspace) {
        let next = max(revisions?.upperBound ?? .zero, keyspace.compactRevision).next
        let start = max(next, Revision(keyspace.revision.number - WatchLimits.retainedRevisionsMax))
        guard start <= end, end <= keyspace.revision,
            let added = try? keyspace.watchChanges(
                from: start,
                through: keyspace.revision,
                limit: WatchLimits.retainedEventsMax
            ),
            added.last?.revision ?? end >= end
        else { return }
        if revisions?.upperBound.next != start { self = RetainedChanges() }
        var (first, byteCount) = (revisions?.lowerBound ?? start, 0)
        var kept: [WatchChange] = []
        for var change in (changes + added).reversed() where change.revision <= end {
            for index in change.events.indices where byteCount <= WatchLimits.retainedBytesMax {
                change.events[index].previous = keyspace.version(before: change.events[index])
                byteCount += KeyspaceLimits.versionOverheadBytes + change.events[index].byteCount
            }
            guard byteCount <= WatchLimits.retainedBytesMax else {
                first = change.revision.next
                break
            }
            kept.append(change)
        }
        (changes, revisions) = (kept.reversed(), first <= end ? first...end : nil)
        self.byteCount = min(byteCount, WatchLimits.retainedBytesMax)
    }

    /// Takes the evicted values, whose files a compaction frees, and starts after the last that is missing.
    mutating func fill(from values: LoadedValues) {
        for index in changes.indices {
            changes[index].events = changes[index].events.map(values.fill)
        }
        guard let lost = events.last(where: { !$0.isResident })?.revision,
            let end = revisions?.upperBound
        else { return }
        changes.removeAll { $0.revision <= lost }
        revisions = lost < end ? lost.next...end : nil
    }

    /// Returns the history from `next` on, or nil if that revision is not retained.
    func pass(from next: Revision, bytesMax: Int) -> WatchPass? {
        guard let revisions, revisions.contains(next) else { return nil }
        return WatchPass(changes: changes, end: revisions.upperBound, bytesMax: bytesMax)
    }
}
