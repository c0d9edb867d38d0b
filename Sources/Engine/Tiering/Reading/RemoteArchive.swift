internal import MartletGroups
internal import MartletModel
internal import MartletSegments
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
        // The store's segments are compacted on a schedule of their own.
        let target = partition.compaction
        let compaction = target == Compaction() ? target : nil
        let fail = { (error: TieringError, end: Offset) in
            guard case .damaged = error else { return completion(.unknown) }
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
                // The block's own batches have resolved timestamps, which a segment's index does not.
                let run = block.batches.drop { $0.lastOffset < offsets.lowerBound }
                    .compactMap { try? StoredBatch(stamped: $0.received) }
                let copy = RecordCopy(of: offsets, from: run, compaction: compaction)
                let own = context.shard.partitions.segments(of: group)?.compaction
                let isUsable = own.map { copy.verdict(joining: $0, target: target) } == .usable
                completion(isUsable ? .copy(copy) : .absent(until: copy.offsets.upperBound))
            }
        }
    }
}

extension Result {
    fileprivate var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
