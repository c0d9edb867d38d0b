internal import MartletGroups
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// How far a replica's segments have been compacted and trimmed.
///
/// A partition forgets the aborted transactions of records that leave its disk. A read that began earlier
/// still has those records, which would then pass for committed.
struct SegmentVersion: Sendable {
    private let compactedEnd: Offset
    private let localStart: Offset

    init(of group: GroupID, on shard: Shard) {
        compactedEnd = shard.partitions.segments(of: group)?.compaction.end ?? .zero
        localStart = shard.partition(group)?.localStartOffset ?? .zero
    }

    /// Whether a read from `offset` that began at `earlier` may still be served.
    func admits(
        _ read: RecordsFound,
        from offset: Offset,
        under isolation: Isolation,
        begunAt earlier: SegmentVersion?
    ) -> Bool {
        // A tiered read brings its own aborted transactions.
        if case .remoteBatches = read { return true }
        guard offset >= localStart else { return false }
        return isolation == .readUncommitted || offset >= compactedEnd
            || earlier?.compactedEnd == compactedEnd
    }
}
