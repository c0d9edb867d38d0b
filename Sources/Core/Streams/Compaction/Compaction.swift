public import MartletModel

/// How far a partition of a compacted topic is to be compacted, which its log says.
///
/// So every replica comes to the same records, whenever it gets to it, and however often.
public struct Compaction: Sendable, Equatable {
    /// Of the records before it only each key's last one stays; and, whatever it is, the very last.
    public var end: Offset

    /// Before it no key stays whose last record is a tombstone, nor any transaction's marker.
    public var tombstonesEnd: Offset

    public init(end: Offset = .zero, tombstonesEnd: Offset = .zero) {
        self.end = end
        self.tombstonesEnd = tombstonesEnd
    }
}

/// When a partition was told to compact how far, as long as its tombstones are to be seen.
struct CompactionHistory: Sendable, Equatable {
    struct Mark: Sendable, Equatable {
        var end: Offset
        var time: GroupTime
    }

    var compaction = Compaction()

    /// Those whose tombstones stay; ends and times rise.
    var marks: [Mark] = []

    /// A tombstone stays for `milliseconds` after the first time that it was to be compacted, so that
    /// who reads the log from its start within that time hears of the deletion.
    mutating func advance(to end: Offset, at time: GroupTime, tombstonesFor milliseconds: Int64) {
        if end > compaction.end {
            compaction.end = end
            // Where there are too many, the last ones share the later time.
            if marks.count == Limits.compactionMarksMax { marks.removeLast() }
            marks.append(Mark(end: end, time: time))
        }
        let expired = marks.prefix { time.number - $0.time.number >= milliseconds }
        guard let last = expired.last else { return }
        compaction.tombstonesEnd = last.end
        marks.removeFirst(expired.count)
    }
}

extension Partition {
    /// How far its segments are to be compacted.
    public var compaction: Compaction { compactions.compaction }

    /// One behind the last record that may be compacted: what is undecided stays as it is.
    public var compactableEnd: Offset {
        lastStableOffset
    }

    /// Says how far this partition is to be compacted from now on.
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

    /// Lets go of what the segments have compacted: records before `end`, and the transactions that
    /// were aborted among them.
    ///
    /// A replica's own affair, like `release`. It is to happen together with the change to those
    /// segments: who is told of an aborted transaction must also read where it ends.
    public mutating func forgetCompacted(before end: Offset) {
        log.cut(before: end)
        aborted.remove(before: min(end, memoryStartOffset))
    }
}
