public import MartletModel

/// The replicated target of a partition's log compaction.
///
/// Every replica keeps the same records, regardless of when or how often it compacts.
public struct Compaction: Sendable, Equatable {
    /// The exclusive end; below it, only each key's latest record and the final record remain.
    public var end: Offset

    /// The offset below which tombstones and transaction markers are removed; at most `end`.
    public var tombstonesEnd: Offset

    public init(end: Offset = .zero, tombstonesEnd: Offset = .zero) {
        self.end = end
        self.tombstonesEnd = tombstonesEnd
    }
}

/// The compaction target and the times from which tombstone retention runs.
struct CompactionHistory: Sendable, Equatable {
    struct Mark: Sendable, Equatable {
        var end: Offset
        var time: GroupTime
    }

    var compaction = Compaction()

    /// The compactions whose tombstones are still retained, in offset and time order.
    var marks: [Mark] = []

    /// Whether tombstones may be retained, and all of them for `milliseconds` by `time`.
    func hasOnlyExpiredMarks(at time: GroupTime, after milliseconds: Int64) -> Bool {
        marks.last.map { time.number - $0.time.number >= milliseconds } ?? false
    }

    /// Raises the target to `end` and expires tombstones first compacted `milliseconds` ago.
    ///
    /// A consumer that reads the whole log within that time sees every deletion.
    mutating func advance(to end: Offset, at time: GroupTime, tombstonesFor milliseconds: Int64) {
        precondition(marks.count <= StreamLimits.compactionMarksMax, "too many compaction marks")
        if end > compaction.end {
            compaction.end = end
            // At the limit, merge the last two marks; this only prolongs retention.
            if marks.count == StreamLimits.compactionMarksMax { marks.removeLast() }
            marks.append(Mark(end: end, time: time))
        }
        let expired = marks.prefix { time.number - $0.time.number >= milliseconds }
        guard let last = expired.last else { return }
        compaction.tombstonesEnd = last.end
        marks.removeFirst(expired.count)
    }
}

extension Partition {
    public var compaction: Compaction { compactions.compaction }

    /// The exclusive upper bound for compaction, which excludes open transactions.
    public var compactableEnd: Offset {
        lastStableOffset
    }

    /// Whether tombstones need a `compact` command at `now`, although it would not raise the end.
    ///
    /// Waiting for the newest ones spares a partition that is compacted regularly any further rewrite.
    /// An idle one also records the time in between, which a restart would otherwise lose.
    public func needsTombstoneExpiry(after milliseconds: Int64, at now: GroupTime) -> Bool {
        let isTiered = !remote.segments.isEmpty
        let history = isTiered ? remote.compactions : compactions
        // For remote segments the command only records the time, and tiering does the rest.
        guard !history.marks.isEmpty, !(isTiered && hasExpiredRemoteTombstones(after: milliseconds))
        else { return false }
        return history.hasOnlyExpiredMarks(at: now, after: milliseconds)
            || now.number - time.number > milliseconds
                / StreamLimits.timeRecordsPerTombstoneRetention
    }

    /// Advances the compaction target; fails with `offsetOutOfRange` above `compactableEnd`.
    public mutating func compact(
        before end: Offset,
        tombstonesFor milliseconds: Int64,
        at time: GroupTime
    ) -> Result<Compaction, PartitionRefusal> {
        advance(to: time)
        guard end <= compactableEnd else {
            return .failure(
                .offsetOutOfRange(logStart: logStartOffset, highWatermark: highWatermark)
            )
        }
        // Older values may be in the object store, whose compaction then removes the tombstones.
        let milliseconds = remote.segments.isEmpty ? milliseconds : .max
        compactions.advance(to: end, at: self.time, tombstonesFor: milliseconds)
        return .success(compaction)
    }

    /// Drops this replica's in-memory batches and aborted transactions before `end`.
    ///
    /// The caller must swap in the compacted segments in the same step, because a consumer that is
    /// told of an aborted transaction must also read its marker.
    public mutating func forgetCompacted(before end: Offset) {
        log.cut(before: end)
        aborted.remove(before: min(end, memoryStartOffset))
    }
}
