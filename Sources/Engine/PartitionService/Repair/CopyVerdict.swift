internal import MartletModel
internal import MartletSegments
internal import MartletStreams

/// Whether another source's batches can replace this replica's, given how far each has compacted.
///
/// A replica cannot compact past damage, so its peers get ahead of it, and their copies lack records.
/// That is harmless for a record that a later one supersedes. It is not for a tombstone or an abort
/// marker, as long as this replica still has the older records that it cancels.
enum CopyVerdict: Equatable {
    case usable

    /// The source is behind this replica, or ahead of the log that it has applied.
    case notYet

    /// It is usable only after all earlier records have been replaced too.
    case needsEarlierRecords(Compaction)

    /// `own` is the progress of the local records before the copy, and `target` that of the log.
    init(_ copy: RecordCopy, own: Compaction, target: Compaction) {
        guard !copy.isExact(for: own) else {
            self = .usable
            return
        }
        guard let theirs = copy.compaction, own.precedes(theirs), theirs.precedes(target) else {
            self = .notYet
            return
        }
        let removedEnd = min(theirs.tombstonesEnd, copy.offsets.upperBound)
        let isHarmless = removedEnd <= max(copy.offsets.lowerBound, own.end)
        self = isHarmless ? .usable : .needsEarlierRecords(theirs)
    }
}

/// The replacement of a replica's oldest records with more compacted copies, in offset order.
struct PrefixReplacement {
    /// The offsets that remain to be replaced.
    var offsets: Range<Offset>

    /// The least that each copy must have been compacted.
    let compaction: Compaction

    /// The progress of the local segments once the records before `end` are replaced.
    func progress(upTo end: Offset, from own: Compaction) -> Compaction {
        Compaction(
            end: max(own.end, min(end, compaction.end)),
            tombstonesEnd: max(own.tombstonesEnd, min(end, compaction.tombstonesEnd))
        )
    }
}

extension Compaction {
    /// Whether `other` has removed at least as much.
    func precedes(_ other: Compaction) -> Bool {
        end <= other.end && tombstonesEnd <= other.tombstonesEnd
    }
}

extension PartitionMachine {
    /// Returns the next segment of the `replacement`, which ends if there is none.
    func nextToReplace() -> SegmentState? {
        guard let offsets = replacement?.offsets, !offsets.isEmpty,
            let segment = segments.segment(holding: offsets.lowerBound),
            segment.baseOffset < offsets.upperBound
        else {
            replacement = nil
            return nil
        }
        return segment
    }
}
