internal import DequeModule
public import MartletModel

/// Copies of a keyspace from just before its recent compactions, for watches that are being handed over.
///
/// A copy shares the keyspace's memory and pins its files, so it covers any amount of history but cannot
/// be kept for long. `RetainedChanges` covers little, and lasts.
public struct PinnedHistory: Sendable {
    /// A point in the life of a shard; a copy expires when either part is reached.
    public struct Deadline: Sendable {
        let tick: UInt64
        let appliedBytes: Int

        public init(tick: UInt64, appliedBytes: Int) {
            self.tick = tick
            self.appliedBytes = appliedBytes
        }
    }

    /// Oldest first; `end` is the revision of the compaction.
    private var copies: Deque<(keyspace: Keyspace, end: Revision, deadline: Deadline)> = []

    public init() {}

    public var isEmpty: Bool { copies.isEmpty }

    /// Keeps a copy, with the source of its values, unless the compaction at `end` is invalid.
    public mutating func pin(_ keyspace: Keyspace, through end: Revision, until deadline: Deadline)
    {
        guard end > keyspace.compactRevision, end <= keyspace.revision else { return }
        copies.append((keyspace, end, deadline))
    }

    /// Removes the oldest copy if it has expired.
    public mutating func popExpired(at now: Deadline) -> Keyspace? {
        guard let deadline = copies.first?.deadline,
            now.tick >= deadline.tick || now.appliedBytes >= deadline.appliedBytes
        else { return nil }
        return copies.removeFirst().keyspace
    }

    /// Returns the history from `next` on with the copy that has it, or nil if none does.
    func pass(from next: Revision, pace: WatchPace) -> (pass: WatchPass, keyspace: Keyspace)? {
        let limit = pace.eventsPerPassMax
        guard let (keyspace, end, _) = copies.first(where: { $0.end >= next }),
            let changes = try? keyspace.watchChanges(from: next, through: end, limit: limit)
        else { return nil }
        let last = changes.last?.revision ?? end
        return (
            WatchPass(changes: changes, end: last, bytesMax: pace.bytesPerDeliveryMax), keyspace
        )
    }
}
