internal import MartletModel
internal import MartletStreams

/// Copies the next segment's worth of a partition's stable records to the store, and commits it.
final class UploadJob {
    private let scope: LeaderScope
    private let writer: SegmentWriter
    private let start: Offset
    private let tombstonesEnd: Offset
    private let segmentBytes: Int
    private let done: Then<Void>
    private var cursor: Offset

    /// The local segments must have had all of the partition's tombstone removals.
    init(
        _ scope: LeaderScope,
        of partition: Partition,
        segmentBytes: Int,
        then: @escaping Then<Void>
    ) {
        self.scope = scope
        writer = SegmentWriter(scope, generation: partition.remote.generation)
        start = partition.uploadStartOffset
        cursor = start
        tombstonesEnd = partition.compaction.tombstonesEnd
        self.segmentBytes = segmentBytes
        done = then
    }

    func run() {
        guard let partition = scope.partition else { return done(.failure(.superseded)) }
        let room = min(segmentBytes - writer.byteCount, scope.context.settings.blockBytes)
        guard room > 0, cursor < partition.lastStableOffset else { return commit() }
        LocalRecordCopier(scope: scope, writer: writer).copy(
            from: cursor,
            before: partition.lastStableOffset,
            bytesMax: room,
            then: onSuccess(else: done) { [self] next in
                guard let next else { return commit() }
                cursor = next
                run()
            }
        )
    }

    private func commit() {
        writer.finish(
            undatedAt: scope.context.wallTime,
            then: onSuccess(else: done) { [self] segment in
                guard let segment else { return done(.failure(.superseded)) }
                scope.verify([], else: done) { [self] in
                    scope.propose(
                        .append(segment, from: start, tombstonesEnd: tombstonesEnd),
                        then: done
                    )
                }
            }
        )
    }
}
