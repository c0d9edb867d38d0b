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

    /// It is usable, but has records from this offset on that this replica had removed.
    case needsAnotherCompaction(from: Offset)

    /// The source is too far behind this replica, or ahead of the log that it has applied.
    case notYet

    /// It is usable only after all earlier records have been replaced too.
    case needsEarlierRecords(Compaction)

    /// `own` is the progress of the local records before the copy, and `target` that of the log.
    init(_ copy: RecordCopy, own: Compaction, target: Compaction) {
        if !copy.isExact(for: own), copy.compaction?.precedes(target) != true {
            self = .notYet
        } else if let joined = copy.compaction(afterJoining: own) {
            self = joined == own ? .usable : .needsAnotherCompaction(from: joined.end)
        } else if let theirs = copy.compaction, own.precedes(theirs) {
            self = .needsEarlierRecords(theirs)
        } else {
            self = .notYet
        }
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
