internal import MartletGroups
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Offers uploaded records to the repair of local segments that still hold them too.
final class RemoteArchive: RecordArchive {
    private unowned let context: TieringContext

    init(_ context: TieringContext) { self.context = context }

    func copy(
        of offsets: Range<Offset>,
        in group: GroupID,
        completion: @escaping (CopyAnswer) -> Void
    ) {
        guard context.keys != nil, let partition = context.shard.partition(group),
            let segment = partition.remote.segments(from: offsets.lowerBound).first
        else { return completion(.unknown) }
        let tombstonesEnd = partition.compaction.tombstonesEnd
        let fail = { [context] (error: TieringError, end: Offset) in
            // A merge may have replaced the segment since the download began.
            let remote = context.shard.partition(group)?.remote
            guard case .damaged = error, remote?.segments(from: offsets.lowerBound).first == segment
            else { return completion(.unknown) }
            context.report(error)
            completion(.absent(until: end))
        }
        context.loadIndex(of: segment, in: group) { [context] result in
            guard case .success(let index) = result,
                let number = index.blocks.firstIndex(where: { $0.endOffset > offsets.lowerBound })
            else { return fail(result.failure ?? .superseded, segment.endOffset) }
            let end = index.blocks[number].endOffset
            context.loadBlock(number, of: segment, index, in: group) { result in
                guard case .success(let block) = result else {
                    return fail(result.failure ?? .superseded, end)
                }
                let copy = block.copy(of: offsets, index.aborted, tombstonesEnd: tombstonesEnd)
                completion(.copy(copy))
            }
        }
    }
}

extension RemoteBlock {
    /// Copies the start of `offsets`, which replicas must still hold, so the store has not compacted it.
    ///
    /// It was uploaded from files that were compacted at least up to the partition's `tombstonesEnd`,
    /// which stays fixed while there are remote segments.
    func copy(
        of offsets: Range<Offset>,
        _ aborted: [AbortedTransaction],
        tombstonesEnd: Offset
    ) -> RecordCopy {
        // The block's own batches have resolved timestamps, which a segment's index does not.
        let run = batches.drop { $0.lastOffset < offsets.lowerBound }
            .compactMap { try? StoredBatch(stamped: $0.received) }
        let compaction = Compaction(end: tombstonesEnd, tombstonesEnd: tombstonesEnd)
        var copy = RecordCopy(of: offsets, from: run, compaction: compaction)
        // Only stable records are uploaded.
        copy.outcomes = TransactionOutcomes(of: copy, aborted, stableEnd: copy.offsets.upperBound)
        return copy
    }
}

extension Result {
    fileprivate var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
