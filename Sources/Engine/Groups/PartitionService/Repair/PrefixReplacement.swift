internal import MartletModel
internal import MartletStorage
internal import MartletStreams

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
