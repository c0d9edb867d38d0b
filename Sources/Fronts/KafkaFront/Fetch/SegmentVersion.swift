internal import MartletGroups
internal import MartletModel
internal import MartletSegments
internal import MartletStreams

/// How far a replica's segments were compacted when a read of them began.
///
/// A compaction forgets the aborted transactions whose records it removes. A read of the older files still
/// has those records, which would then pass for committed.
struct SegmentVersion: Sendable {
    private let compactedEnd: Offset

    init(of group: GroupID, on shard: Shard) {
        compactedEnd = shard.partitions.segments(of: group)?.compaction.end ?? .zero
    }

    /// Whether a read from `offset` that began at `earlier` still matches the aborted transactions.
    func admitsRead(from offset: Offset, begunAt earlier: SegmentVersion?) -> Bool {
        offset >= compactedEnd || earlier?.compactedEnd == compactedEnd
    }
}
